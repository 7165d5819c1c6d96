import Base
import Consensus
import GRPC
import Keyspace
import Server
import Wire

extension EtcdStatus {
    static let notLeader = Status(.failedPrecondition, "etcdserver: not leader")
    static let badTransferee = Status(.failedPrecondition, "etcdserver: bad leader transferee")
    static let transferTooLong = Status(.unknown, "etcdserver: request timed out, leader transfer took too long")
    static let wrongDowngradeFormat = Status(.invalidArgument, "etcdserver: wrong downgrade target version format")
    static let invalidDowngrade = Status(.invalidArgument, "etcdserver: invalid downgrade target version")
    static let noDowngrade = Status(.failedPrecondition, "etcdserver: no inflight downgrade job")
}

// etcd's Maintenance service (proto/etcd/rpc.proto), of the member that is asked.
extension EtcdServices {
    func registerMaintenance() {
        unary("/etcdserverpb.Maintenance/Status") { call, _ in
            call.reply(call.codec.encode(status(of: call.store), call.header))
        }
        unary("/etcdserverpb.Maintenance/Alarm") { call, message throws(Wire.DecodeFailure) in
            answer(try call.codec.decodeEtcdAlarm(message), call)
        }
        // Nothing is fragmented, but the log still holds deleted and compacted values.
        unary("/etcdserverpb.Maintenance/Defragment") { call, _ in
            call.store.requestSnapshot()
            call.reply(Bytes())
        }
        unary("/etcdserverpb.Maintenance/Hash") { call, _ in
            call.reply(scanning: .inspect, hashFreshness(call)) { keyspace, header in
                Wire.Codec().encodeEtcdHash(keyspace.etcdHash(at: keyspace.revision), header)
            }
        }
        unary("/etcdserverpb.Maintenance/HashKV") { call, message throws(Wire.DecodeFailure) in
            tellHash(call, at: try call.codec.decodeEtcdHashKV(message))
        }
        unary("/etcdserverpb.Maintenance/Snapshot", isStream: true) { call, _ in
            call.store.backups.sendSnapshot(call) { call.codec.encodeEtcdSnapshot($0.data, left: $1) }
        }
        unary("/etcdserverpb.Maintenance/MoveLeader") { call, message throws(Wire.DecodeFailure) in
            moveLeader(call, to: try call.codec.decodeEtcdMoveLeader(message))
        }
        unary("/etcdserverpb.Maintenance/Downgrade") { call, message throws(Wire.DecodeFailure) in
            let (action, version) = try call.codec.decodeEtcdDowngrade(message)
            // No earlier etcd reads what is here.
            let numbers = version.prefix(64).split(separator: ".", omittingEmptySubsequences: false)
            let isVersion = (2...3).contains(numbers.count) && numbers.allSatisfy { UInt64($0) != nil }
            call.fail(
                action == .cancel ? EtcdStatus.noDowngrade : isVersion ? EtcdStatus.invalidDowngrade : EtcdStatus.wrongDowngradeFormat)
        }
    }

    private func status(of store: Store) -> Wire.Etcd.Status {
        let (cluster, own, size) = (store.cluster, store.cluster.status(), store.reportedSize)
        var errors: [String] = []
        if cluster.leader == nil { errors.append(EtcdStatus.noLeader.message) }
        if cluster.leader != nil, cluster.isCatchingUp { errors.append("this member is catching up with its leader") }
        if store.spaceAlarm.isRaised { errors.append("memberID:\(cluster.listedID.rawValue) alarm:NOSPACE ") }
        return Wire.Etcd.Status(
            bytes: size.bytes, quotaBytes: size.quota, leader: cluster.leader.map(cluster.listedID(of:)) ?? 0, commitIndex: own.commitIndex,
            appliedIndex: own.appliedIndex, isLearner: cluster.configuration[cluster.memberID]?.isListedAsLearner == true, errors: errors)
    }

    private func answer(_ request: Wire.Etcd.AlarmRequest, _ call: Call) {
        let (action, type, alarm, own) = (request.action, request.type, call.store.spaceAlarm, call.store.cluster.listedID)
        if action != .get, let refusal = call.store.gate.refusal(of: .administer, to: call) {
            return call.fail(Status(etcd: refusal.failure))
        }
        guard action != .activate || type == .unspecified else {
            return call.fail(
                Status(.failedPrecondition, "alarms cannot be raised manually: NOSPACE is set by the quota and by free disk space"))
        }
        func reply() {
            let isMatch = action == .get ? type == .unspecified || type == .noSpace : type == .noSpace && request.member == own
            let members = isMatch && alarm.isRaised ? [own] : []
            if action == .deactivate, !members.isEmpty { alarm.disarm() }
            call.reply(call.codec.encodeEtcdAlarms(full: members, call.header))
        }
        // A follower may not have applied the write that filled or emptied the store yet.
        if call.store.cluster.isReady { call.store.latestRevision(call) { _ in reply() } } else { reply() }
    }

    /// Hashes work without a leader, as in etcd: operators compare the survivors of a lost quorum.
    private func hashFreshness(_ call: Call) -> Freshness { call.store.cluster.isReady ? .linearizable : .local }

    private func tellHash(_ call: Call, at revision: Int64) {
        call.reply(scanning: .inspect, hashFreshness(call)) { keyspace, header throws(Status) in
            let revision = revision <= 0 ? keyspace.revision : UInt64(revision)
            guard revision <= keyspace.revision else { throw EtcdStatus.futureRevision }
            guard revision >= keyspace.compactedRevision else { throw EtcdStatus.compacted }
            let hash = keyspace.etcdHash(at: revision)
            return Wire.Codec().encodeEtcdHashKV(hash, at: revision, compacted: keyspace.compactedRevision, header)
        }
    }

    private func moveLeader(_ call: Call, to target: MemberID) {
        let cluster = call.store.cluster
        guard cluster.isLeader else { return call.fail(EtcdStatus.notLeader) }
        guard let member = cluster.configuration[listed: target], member.isVoter else { return call.fail(EtcdStatus.badTransferee) }
        cluster.transferLeadership(call, Wire.ChangeRequest(name: member.name, address: "")) { response in
            guard response.status == .ok else {
                return call.fail(response.status == .timeout ? EtcdStatus.transferTooLong : EtcdStatus.noLeader)
            }
            // As etcd, it answers when the other one leads: a read waits for that.
            call.store.presentRevision(call) { _ in call.reply(Bytes()) }
        }
    }
}

extension FrozenKeyspace {
    /// Never 0, the digest of an empty store: JSON would omit the field, and scripts expect it.
    fileprivate func etcdHash(at revision: UInt64) -> UInt32 { max(1, UInt32(truncatingIfNeeded: digest(at: revision))) }
}
