import Base
import GRPC
import Keyspace
import Replica
import Wire

extension EtcdStatus {
    static let leaderMissing = Status(.unknown, #""leader" field must be provided"#)
    static let notElected = Status(.unknown, "election: not leader")
    static let nobodyElected = Status(.unknown, "election: no leader")
    static let leaderIsList = Status(.unknown, "election: the oldest key under this name holds a list, and no candidate's value")
}

// etcd's Election service (proto/etcd/election.proto): an office is a lock whose key says who holds it (`Member+EtcdLocks`).
extension Member {
    func registerEtcdElections() {
        server.register(etcd: "/v3electionpb.Election/Campaign", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            campaign(call, try codec.decodeEtcdCampaign(message))
        }
        server.register(etcd: "/v3electionpb.Election/Proclaim", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let (candidacy, value) = try codec.decodeEtcdProclaim(message)
            guard let candidacy else { return call.fail(EtcdStatus.leaderMissing) }
            proclaim(call, value, as: candidacy)
        }
        server.register(etcd: "/v3electionpb.Election/Resign", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            guard let candidacy = try codec.decodeEtcdResign(message) else { return call.fail(EtcdStatus.leaderMissing) }
            resign(call, candidacy)
        }
        server.register(etcd: "/v3electionpb.Election/Leader", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            tellLeader(call, of: try codec.decodeEtcdLeader(message))
        }
        server.register(etcd: "/v3electionpb.Election/Observe", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            observe(call, try codec.decodeEtcdLeader(message))
        }
    }

    private func campaign(_ call: ServerCall, _ wanted: (name: Bytes, lease: UInt64, value: Bytes)) {
        call.visit?.note("campaign for \(wanted.name.brief)")
        answer(call) { [self] () throws(Status) in
            let place = try await enter(wanted.name, value: wanted.value, lease: wanted.lease, by: call.deadline)
            let candidacy = Wire.Etcd.Candidacy(election: wanted.name, key: place.key, revision: place.created, lease: place.lease)
            do throws(Status) {
                _ = try await waitForTurn(place, call)
            } catch {
                leave(place)
                throw error
            }
            return codec.encodeEtcdCampaign(candidacy, etcdHeader(revision: place.revision))
        }
    }

    private func proclaim(_ call: ServerCall, _ value: Bytes, as candidacy: Wire.Etcd.Candidacy) {
        let isOwn = Condition(.key(candidacy.key), .equal, .created(candidacy.revision))
        answer(call, waits: false) { [self] () throws(Status) in
            let lease = try await sessionLease(candidacy.lease)
            let put = Operation.setLeased(key: candidacy.key, value: .data(value), lease: .granted(id: lease))
            let outcome = try await transact(Transaction(if: [isOwn], [put]))
            guard case .transaction(_, succeeded: true) = outcome.result else { throw EtcdStatus.notElected }
            return codec.encodeEtcd(etcdHeader(revision: outcome.revision))
        }
    }

    private func resign(_ call: ServerCall, _ candidacy: Wire.Etcd.Candidacy) {
        let isOwn = Condition(.key(candidacy.key), .equal, .created(candidacy.revision))
        let resignation = Transaction(if: [isOwn], [.delete(key: candidacy.key)])
        answer(call, waits: false) { [self] () throws(Status) in
            codec.encodeEtcd(etcdHeader(revision: try await transact(resignation).revision))
        }
    }

    /// No campaign writes a list, and to encode one for each observer would hold the loop.
    private func findLeader(of name: Bytes, for call: ServerCall) async throws(Status) -> (picked: KeyEntry?, revision: UInt64) {
        try await look(at: name, for: call) { queue throws(Status) in
            let oldest = queue.min { $0.created < $1.created }
            guard oldest?.value.kind != .list else { throw EtcdStatus.leaderIsList }
            return oldest
        }
    }

    private func tellLeader(_ call: ServerCall, of name: Bytes) {
        answer(call, waits: false) { [self] () throws(Status) in
            let (leader, revision) = try await findLeader(of: name, for: call)
            guard let leader else { throw EtcdStatus.nobodyElected }
            guard !call.isClosed else { return nil }
            return codec.encodeEtcdLeader(leader, etcdHeader(revision: revision))
        }
    }

    private func observe(_ call: ServerCall, _ name: Bytes) {
        answer(call) { [self] () throws(Status) in
            try await tellLeaders(of: name, to: call)
            return nil
        }
    }

    /// Sends each leader and every value that it proclaims. As in etcd, a leader that resigns at once may be missed.
    private func tellLeaders(of name: Bytes, to call: ServerCall) async throws(Status) {
        let user = user(of: call)
        var told: (key: Bytes, modified: UInt64)?
        // The leader's key, while all its values through `revision` are sent.
        var followed: Bytes?
        var revision: UInt64 = 0
        while !Task.isCancelled {
            guard call.isWritable, call.hasRoom else {
                try? await Task.sleep(for: .milliseconds(100))
                continue
            }
            if let key = followed {
                let changes = try await nextChanges(of: WatchRequest(.key(key)), after: revision, as: user)
                if changes.isEmpty { followed = nil }
                for change in changes where call.isWritable && call.hasRoom {
                    guard let leader = change.now, leader.value.kind != .list else {
                        followed = nil
                        break
                    }
                    call.send(codec.encodeEtcdLeader(leader, etcdHeader(revision: change.revision)))
                    (told, revision) = ((key, change.revision), change.revision)
                }
                continue
            }
            var found = try await findLeader(of: name, for: call)
            if found.picked == nil {
                let candidates = WatchRequest(.prefix(name.appending("/")), only: .set)
                guard let first = try await nextChanges(of: candidates, after: found.revision, as: user).first else { continue }
                found = (first.now, first.revision)
            }
            guard let leader = found.picked, leader.value.kind != .list, call.hasRoom else { continue }
            if told?.key != leader.key || told?.modified != leader.modified {
                call.send(codec.encodeEtcdLeader(leader, etcdHeader(revision: found.revision)))
            }
            let key = leader.key.compacted()
            (told, followed, revision) = ((key, leader.modified), key, found.revision)
        }
    }
}
