import Base
import GRPC
import Keyspace
import Server
import Watch
import Wire

// etcd's Lock and Election services (proto/etcd/lock.proto and election.proto).
extension EtcdServices {
    private static let leaderMissing = Status(.unknown, #""leader" field must be provided"#)
    private static let keyMissing = Status(.unknown, Wire.Etcd.Objection.emptyKey.rawValue)

    func registerLocks() {
        recipe("/v3lockpb.Lock/Lock") { call, message throws(Wire.DecodeFailure) in
            let (name, lease) = try call.codec.decodeEtcdLock(message)
            call.visit?.note("lock \(name.brief)")
            call.store.locks.acquire(call, name, lease: lease, value: nil) {
                call.reply(call.codec.encodeEtcdLock($0.key, call.header($1)))
            }
        }
        unary("/v3lockpb.Lock/Unlock") { call, message throws(Wire.DecodeFailure) in
            let key = try call.codec.decodeEtcdUnlock(message)
            guard !key.isEmpty else { return call.fail(Self.keyMissing) }
            call.store.locks.release(call, key, then: call.replyWithHeader)
        }
        recipe("/v3electionpb.Election/Campaign") { call, message throws(Wire.DecodeFailure) in
            let (name, lease, value) = try call.codec.decodeEtcdCampaign(message)
            call.visit?.note("campaign for \(name.brief)")
            call.store.locks.acquire(call, name, lease: lease, value: value) { place, _ in
                let candidacy = Wire.Etcd.Candidacy(election: name, key: place.key, revision: place.created, lease: place.lease)
                call.reply(call.codec.encodeEtcdCampaign(candidacy, call.header(place.revision)))
            }
        }
        recipe("/v3electionpb.Election/Proclaim") { call, message throws(Wire.DecodeFailure) in
            guard case (let candidacy?, let value) = try call.codec.decodeEtcdProclaim(message) else {
                return call.fail(Self.leaderMissing)
            }
            guard !candidacy.key.isEmpty else { return call.fail(Self.keyMissing) }
            call.store.locks.proclaim(call, value, as: candidacy, then: call.replyWithHeader)
        }
        recipe("/v3electionpb.Election/Resign") { call, message throws(Wire.DecodeFailure) in
            guard let candidacy = try call.codec.decodeEtcdResign(message) else { return call.fail(Self.leaderMissing) }
            guard !candidacy.key.isEmpty else { return call.fail(Self.keyMissing) }
            call.store.locks.release(call, candidacy.key, created: candidacy.revision, then: call.replyWithHeader)
        }
        recipe("/v3electionpb.Election/Leader") { call, message throws(Wire.DecodeFailure) in
            call.store.locks.leader(call, of: try call.codec.decodeEtcdLeader(message)) { leader, revision in
                guard let leader else { return call.fail(Status(.unknown, "election: no leader")) }
                call.reply(call.codec.encodeEtcdLeader(leader, call.header(revision)))
            }
        }
        recipe("/v3electionpb.Election/Observe", isStream: true) { call, message throws(Wire.DecodeFailure) in
            let name = try call.codec.decodeEtcdLeader(message)
            call.store.locks.observe(call, name) { call.send(call.codec.encodeEtcdLeader($0, call.header($1))) }
        }
    }

    /// In etcd a client within the server does this work, and gives errors no code.
    private func recipe(_ path: String, isStream: Bool = false, _ handle: @escaping Methods.Unary) {
        unary(path, isStream: isStream) { call, message throws(Wire.DecodeFailure) in
            call.dialect = .etcdLock
            guard message.byteCount <= call.store.options.etcdLimits.requestBytes else { return call.fail(.overRequestSize) }
            try handle(call, message)
        }
    }
}

extension Call {
    func replyWithHeader(_ revision: UInt64) { reply(codec.encodeEtcd(header(revision))) }
}
