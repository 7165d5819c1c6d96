@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace
import Storage

// Clients' leases (docs/decisions/leases.md). The leader watches their time and ends them with entries; to keep one alive writes
// nothing. It is answered as a linearizable read is, when a quorum has confirmed the leader and all is applied that was committed: so
// whatever an earlier leader left in the log to end a lease has ended it before, and a leader that was deposed promises nothing.
extension Replica {
    /// Begins to watch the time when this leader has applied an entry of its term, and stops when it leads no more.
    mutating func watchLeases() {
        guard raft.role == .leader || limits.sabotage == .oldLeaderEndsLeases && leases.term != 0, keyspace.leaseCount > 0,
            !keyspace.isMirror
        else {
            if leases.term != 0 { leases = LeaseDeadlines() }
            return
        }
        if leases.term != raft.term || limits.sabotage == .leaseAlwaysRenewed {
            guard raft.term(at: keyspace.appliedIndex) == raft.term else { return }
            leases = LeaseDeadlines(term: raft.term, start: limits.sabotage == .leaseTimeNotRenewed ? .zero : now)
        }
        leases.fill(keyspace)
    }

    /// When a leader may have leases to end. Not on a full disk, which takes no commands either.
    var leasesDue: Instant {
        leases.term == 0 || storage.isFull || raft.hasFullQuorum ? .never : leases.due(keyspace.appliedIndex)
    }

    /// Proposes the end of the leases whose time is over: these, and the place of the proposal in Raft's input.
    mutating func endLeases() -> (ids: [UInt64], place: Int)? {
        guard raft.role == .leader || limits.sabotage == .oldLeaderEndsLeases, leases.term == raft.term, now >= leasesDue else {
            return nil
        }
        var ids = leases.takeDue(now: now, heldFor: keyspace.timeToLiveIfHeld)
        if !ids.isEmpty, !confirmed.isEmpty {
            let renewed = leasesBeingRenewed
            if ids.contains(where: renewed.contains) { leases.giveBack(ids.filter(renewed.contains), now: now) }
            ids.removeAll(where: renewed.contains)
        }
        guard !ids.isEmpty else { return nil }
        input.proposals.append(Proposal(kind: .lease, version: LeaseChange.version, caller: .member, data: LeaseChange.end(ids).encode()))
        return (ids, input.proposals.count - 1)
    }

    /// Leases whose keep-alive waits only for entries to be applied. A long entry must not make them expire.
    private var leasesBeingRenewed: Set<UInt64> {
        var ids = Set<UInt64>()
        for round in confirmed {
            for waiting in round.requests { if case .lease(.keepAlive(let id), _) = waiting.request.body { ids.insert(id) } }
        }
        return ids
    }

    mutating func settleEnds(_ ending: (ids: [UInt64], place: Int)?, into effects: inout ReplicaEffects) {
        guard let ending else { return }
        if case .accepted(_, let first, _) = raftEffects.proposals {
            leases.ended(by: first.advanced(by: ending.place))
        } else if limits.sabotage == .oldLeaderEndsLeases, let leader = raft.leader, leader != id {
            let end = Proposal(kind: .lease, version: LeaseChange.version, data: LeaseChange.end(ending.ids).encode())
            effects.forwards.append((leader, Forward(id: RequestID(.max), deadlineLeft: nil, proposal: end)))
        } else {
            leases.giveBack(ending.ids, now: now)
        }
    }

    mutating func dispatch(
        _ question: LeaseQuestion, _ request: Request, isForwarded: Bool, _ expiry: Instant, into effects: inout ReplicaEffects
    ) {
        if keyspace.featureLevel < .leases {
            // A member that has just started may not have applied what brought leases: it finds out how far the log is first.
            gather(request, expiry)
        } else if raft.role == .leader, limits.sabotage == .keepAliveUnconfirmed {
            answerLease(question, request, into: &effects)
        } else if raft.role == .leader {
            gather(request, expiry)
        } else if isForwarded {
            answer(request.id, size: 0, .failed(.notLeader), into: &effects)
        } else {
            forward(question.proposal(by: request.caller), of: request, expiry, into: &effects)
        }
    }

    /// The leader is confirmed, and has applied what was committed when it was asked.
    mutating func answerLease(_ question: LeaseQuestion, _ request: Request, into effects: inout ReplicaEffects) {
        // Their time is not watched here.
        guard !keyspace.isMirror else { return answer(request.id, size: 0, .failed(.mirrors), into: &effects) }
        guard keyspace.featureLevel < .leases || raft.role == .leader && (keyspace.leaseCount == 0 || leases.term == raft.term) else {
            return giveBack(HeldRequest(request: request, expiry: min(request.deadline, now + limits.leaderWait)), into: &effects)
        }
        var lease = Lease(id: question.id)
        if let timeToLive = keyspace.timeToLive(of: lease.id), timeToLive > 0 {
            var isAlive = true
            if case .keepAlive = question { isAlive = leases.keepAlive(lease.id, timeToLive, now: now) }
            if isAlive, let left = leases.left(of: lease.id, timeToLive, now: now) {
                (lease.ttlMs, lease.leftMs) = (timeToLive, left.milliseconds)
            }
        }
        answer(request.id, size: 0, .outcome(Outcome(revision: keyspace.revision, result: .lease(lease))), into: &effects)
    }
}
