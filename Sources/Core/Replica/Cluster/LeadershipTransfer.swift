import Base
import Consensus
import Keyspace

/// A transfer of leadership that a caller waits for (dissertation 3.10).
struct LeadershipTransfer: ~Copyable {
    struct PendingTransfer {
        var id: RequestID
        var expiry: Instant
    }

    private var current: PendingTransfer?

    var isUnderWay: Bool { current != nil }
    var deadline: Instant { current?.expiry ?? .never }

    mutating func begin(_ request: RequestID, to target: MemberID?, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        let isChosen = target != nil
        guard core.raft.role == .leader, current == nil, let target = target ?? core.raft.heir else {
            let failure =
                core.raft.role != .leader
                ? Failure.notLeader
                : Failure(
                    .failedPrecondition, current == nil ? "no other voter is in contact" : "a leadership transfer is already in progress")
            core.answer(request, size: 0, .failed(failure), into: &effects)
            return
        }
        current = PendingTransfer(id: request, expiry: core.now + core.limits.transferTimeout)
        core.input.transferTo = target
        core.input.isTargetChosen = isChosen
    }

    /// `target`: to whom this step was to begin a transfer. Only such a step refuses one.
    mutating func settle(to target: MemberID?, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard let pending = current else { return }
        let result: Answer.Result
        switch core.raftEffects.transfer {
        case .done: result = .leadershipTransferred
        case .refused:
            guard let target else { preconditionFailure("a transfer was refused that nobody asked for") }
            result = .failed(Failure(core.raft.transferRefusal(to: target)))
        case .timedOut: result = .failed(.transferTimedOut)
        case nil:
            guard core.now >= pending.expiry else { return }
            result = .failed(.transferTimedOut)
        }
        current = nil
        core.answer(pending.id, size: 0, result, into: &effects)
    }
}

extension Failure {
    /// Of a transfer of leadership.
    fileprivate init(_ refusal: TransferRefusal?) {
        switch refusal {
        case .notLeader: self = .notLeader
        case .transferring, nil:
            self.init(.failedPrecondition, "a leadership transfer is already in progress: try again in a moment", notApplied: true)
        case .notVoter:
            self.init(.failedPrecondition, "that member cannot lead: it is not a voter in this cluster", notApplied: true)
        case .silent:
            self.init(
                .failedPrecondition, "that member cannot lead now: the leader has not heard from it recently", notApplied: true)
        }
    }
}
