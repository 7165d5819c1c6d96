import Base
import Consensus
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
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
extension Member {
    func registerEtcdMaintenance() {
        server.register(etcd: "/etcdserverpb.Maintenance/Status", of: self) { [unowned self] call, _ in
            call.reply(codec.encode(etcdStatus(), etcdHeader(revision: node.replica.revision)))
        }
        server.register(etcd: "/etcdserverpb.Maintenance/Alarm", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let (action, type) = try codec.decodeEtcdAlarm(message)
            tellAlarms(call, action, type)
        }
        // There is nothing to be tidied up.
        server.register(etcd: "/etcdserverpb.Maintenance/Defragment", of: self) { call, _ in call.reply(Bytes()) }
        server.register(etcd: "/etcdserverpb.Maintenance/Hash", of: self) { [unowned self] call, _ in
            read(for: call, .inspect, freshness: hashFreshness) { keyspace, header in
                Wire.Codec().encodeEtcdHash(UInt32(truncatingIfNeeded: keyspace.digest(at: keyspace.revision)), header)
            }
        }
        server.register(etcd: "/etcdserverpb.Maintenance/HashKV", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            tellHash(call, at: try codec.decodeEtcdHashKV(message))
        }
        server.register(etcd: "/etcdserverpb.Maintenance/Snapshot", of: self) { [unowned self] call, _ in beginBackup(call, forEtcd: true) }
        server.register(etcd: "/etcdserverpb.Maintenance/MoveLeader", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            moveLeader(call, to: try codec.decodeEtcdMoveLeader(message))
        }
        server.register(etcd: "/etcdserverpb.Maintenance/Downgrade", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let (action, version) = try codec.decodeEtcdDowngrade(message)
            // No earlier etcd reads what is here.
            let numbers = version.prefix(64).split(separator: ".", omittingEmptySubsequences: false)
            let isVersion = (2...3).contains(numbers.count) && numbers.allSatisfy { UInt64($0) != nil }
            call.fail(
                action == .cancel ? EtcdStatus.noDowngrade : isVersion ? EtcdStatus.invalidDowngrade : EtcdStatus.wrongDowngradeFormat)
        }
    }

    private func etcdStatus() -> Wire.Etcd.Status {
        let view = node.replica.view
        var errors: [String] = []
        if view.leader == nil { errors.append(EtcdStatus.noLeader.message) }
        if hasSpaceAlarm { errors.append("memberID:\(view.id.rawValue) alarm:NOSPACE ") }
        let space = node.replica.space
        // An empty etcd has a size too, and clients divide by it.
        let bytes = max(space.usedBytes + space.historyBytes, 1)
        return Wire.Etcd.Status(
            bytes: bytes, quotaBytes: space.quotaBytes, leader: view.leader ?? 0, commitIndex: view.commitIndex,
            appliedIndex: node.replica.appliedIndex, isLearner: view.configuration[view.id]?.isVoter == false, errors: errors)
    }

    /// etcd's NOSPACE alarm. It ends by itself when there is room again.
    public var hasSpaceAlarm: Bool { node.replica.isDiskFull || node.replica.space.isFull }

    private func tellAlarms(_ call: ServerCall, _ action: Wire.Etcd.AlarmAction, _ type: Wire.Etcd.AlarmType?) {
        if action != .get, let refusal = node.replica.refusal(of: .administer, to: call.caller) {
            return call.fail(Status(etcd: refusal.failure))
        }
        guard action != .activate || type == .unspecified else {
            return call.fail(Status(.failedPrecondition, "alarms cannot be raised by hand: NOSPACE follows the quota and the disk"))
        }
        let isListed = action == .get && hasSpaceAlarm && (type == .unspecified || type == .noSpace)
        call.reply(codec.encodeEtcdAlarms(full: isListed ? [node.identity.member] : [], etcdHeader(revision: node.replica.revision)))
    }

    /// Hashes work without a leader, as in etcd: operators compare the survivors of a lost quorum.
    private var hashFreshness: Freshness { isReady ? .linearizable : .local }

    private func tellHash(_ call: ServerCall, at revision: Int64) {
        read(for: call, .inspect, freshness: hashFreshness) { keyspace, header throws(Status) in
            let revision = revision <= 0 ? keyspace.revision : UInt64(revision)
            guard revision <= keyspace.revision else { throw EtcdStatus.futureRevision }
            guard revision >= keyspace.compactedRevision else { throw EtcdStatus.compacted }
            let hash = UInt32(truncatingIfNeeded: keyspace.digest(at: revision))
            return Wire.Codec().encodeEtcdHashKV(hash, at: revision, compacted: keyspace.compactedRevision, header)
        }
    }

    private func moveLeader(_ call: ServerCall, to target: MemberID) {
        guard node.replica.role == .leader else { return call.fail(EtcdStatus.notLeader) }
        guard node.replica.configuration[target]?.isVoter == true else { return call.fail(EtcdStatus.badTransferee) }
        guard target != node.identity.member else { return call.reply(Bytes()) }
        let waiter = PendingCalls.Waiter.then { [self] result in
            switch result.transfer {
            // As etcd, it answers when the other one leads: a read waits for that.
            case .success: ask(Self.presentRevision, for: call) { _ in Bytes() }
            case .failure(let failure):
                call.fail(failure.code == .deadlineExceeded ? EtcdStatus.transferTooLong : Status(etcd: failure))
            }
        }
        ask(.transferLeadership(to: target), by: call, for: waiter)
    }
}
