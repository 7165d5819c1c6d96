import Admission
@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace

/// A leader's writes, from their arrival until their entries are applied.
struct Writes: ~Copyable {
    struct ProposedWrite {
        var id: RequestID
        var index: Index
        var term: Term
        var size: Int
    }

    /// A refusal that waits until it is known whether an earlier attempt was applied.
    struct HeldRefusal {
        var request: HeldRequest
        var failure: Failure
        /// Then all is applied that was in the log when the repeat came.
        var index: Index
    }

    /// Writes that wait to be proposed: they gather while the disk writes (group commit).
    private var gathered = Deque<HeldRequest>()
    /// Writes that were proposed here, in order of index. Invariant: indexes ascend, and none is applied. When this member does
    /// not lead, they are committed or in doubt.
    private var proposed = Deque<ProposedWrite>()
    /// Until when those in doubt may become certain; `.never` when there are none.
    private var doubtExpiry = Instant.never
    /// Writes of sessions that are refused once it is known that they are no repeats. Invariant: indexes ascend.
    private var refusals = Deque<HeldRefusal>()
    /// How many writes of each session are postponed.
    private var postponedSessions: [UInt64: Int] = [:]
    /// When this process first knew a leader.
    private var firstLeaderAt: Instant?

    var count: Int { gathered.count + proposed.count + refusals.count }

    func check(_ invariants: inout Invariants, _ core: borrowing ReplicaCore) {
        for place in proposed.indices.dropFirst() {
            invariants.expect(proposed[place - 1].index < proposed[place].index, otherwise: "proposed writes are out of order")
        }
        for place in refusals.indices.dropFirst() {
            invariants.expect(refusals[place - 1].index <= refusals[place].index, otherwise: "held refusals are out of order")
        }
        let applied = core.keyspace.appliedIndex
        let isLeader = core.raft.role == .leader
        invariants.expect(proposed.first.map { $0.index > applied } ?? true, otherwise: "a write is applied, and still waits")
        let isCommitted = proposed.last?.index ?? 0 <= core.raft.commitIndex
        invariants.expect(isLeader || isCommitted || doubtExpiry != .never, otherwise: "a write is in doubt, and has no deadline")
    }

    func deadline(proposingAt earliest: @autoclosure () -> Instant, _ core: borrowing ReplicaCore) -> Instant {
        let next = refusals.isEmpty ? doubtExpiry : min(doubtExpiry, refusals[0].request.expiry)
        return gathered.isEmpty ? next : min(next, max(core.now, earliest(), writableAt(core)))
    }

    /// A new store begins at revision 1 once its feature level is raised, so its first writes wait for that. An absent member holds
    /// the level back: the wait then ends half of `leaderWait` after the first election.
    func writableAt(_ core: borrowing ReplicaCore) -> Instant {
        guard core.keyspace.revision == 0, core.keyspace.featureLevel < .history, core.limits.featureLevel >= .history else {
            return core.now
        }
        return firstLeaderAt.map { $0 + Interval(nanoseconds: core.limits.leaderWait.nanoseconds / 2) } ?? .never
    }

    /// True when a leader may go on with the write. Otherwise the write was answered, or waits.
    mutating func authorize(
        _ request: Request, _ proposal: Proposal, _ expiry: Instant, hasWaited: Bool, _ forwarder: inout Forwarder,
        _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) -> Bool {
        let (refusal, isJudged) = core.judgeCaller(of: proposal)
        if let refusal {
            // It stays out of the log. But a new leader may not have applied a right that was granted: then the write waits.
            if core.raft.term(at: core.keyspace.appliedIndex) == core.raft.term {
                core.answer(request.id, size: request.size, .outcome(refusal), into: &effects)
            } else {
                forwarder.retry(request, until: expiry, core)
            }
            return false
        }
        // Judging a write costs as much as judging its entry later. So a leader that proposes only judged writes adds no more of that
        // work to the log than it can apply.
        if !isJudged || !hasWaited && !postponedSessions.isEmpty && postponedSessions[proposal.sessionID] != nil {
            if proposal.sessionID != 0 { postponedSessions[proposal.sessionID, default: 0] += 1 }
            core.postpone(request, in: .judging, into: &effects)
            return false
        }
        // A repeat needs no rights, so its command must not be compared with the store: that could tell a value's length.
        guard core.keyspace.isAuthOn, core.keyspace.remembers(proposal.sequence, in: proposal.sessionID),
            let first = core.firstAnswer(to: request.body)
        else { return true }
        core.answer(request.id, size: request.size, first, into: &effects)
        return false
    }

    mutating func endPostponement(of request: Request) {
        guard case .propose(let proposal, _) = request.body, let count = postponedSessions[proposal.sessionID] else { return }
        postponedSessions[proposal.sessionID] = count > 1 ? count - 1 : nil
    }

    mutating func gather(
        _ request: Request, _ proposal: Proposal, _ expiry: Instant, _ room: borrowing DiskRoom, _ core: inout ReplicaCore,
        into effects: inout ReplicaEffects
    ) {
        if let failure = judge(proposal, room, core) {
            refuse(HeldRequest(request: request, expiry: expiry), failure, &core, into: &effects)
        } else {
            gathered.append(HeldRequest(request: request, expiry: expiry))
        }
    }

    /// Moves gathered writes into Raft's input. Called once the last batch is on disk, here or on a quorum, so they go out together,
    /// in one write and one message to each follower (group commit).
    mutating func propose(_ core: inout ReplicaCore) -> Int {
        guard !gathered.isEmpty, core.now >= writableAt(core) else { return 0 }
        var bytes = 0
        var count = 0
        for waiting in gathered {
            let proposal = waiting.request.body.proposal
            guard count == 0 || bytes + proposal.data.count <= core.limits.proposeBytesPerTurn else { break }
            bytes += proposal.data.count
            count += 1
            core.input.proposals.append(proposal)
        }
        return count
    }

    mutating func settleProposals(_ count: Int, _ forwarder: inout Forwarder, _ core: inout ReplicaCore, into effects: inout ReplicaEffects)
    {
        guard count > 0 else { return }
        guard case .accepted(let term, let first, _) = core.raftEffects.proposals else {
            for _ in 0..<count { refuseUnproposed(gathered.removeFirst(), &forwarder, &core, into: &effects) }
            return
        }
        for offset in 0..<count {
            let request = gathered.removeFirst().request
            if core.limits.sabotage == .answeredBeforeCommit {
                let outcome = Outcome(revision: core.keyspace.revision + 1, result: .none)
                core.answer(request.id, size: request.size, .outcome(outcome), into: &effects)
                continue
            }
            proposed.append(
                ProposedWrite(
                    id: request.id, index: first.advanced(by: offset), term: term, size: request.size))
        }
    }

    /// A write that Raft did not take: nothing of it is anywhere.
    private mutating func refuseUnproposed(
        _ write: HeldRequest, _ forwarder: inout Forwarder, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) {
        if core.raftEffects.proposals == .refused(.overloaded) {
            refuse(write, .tooManyWaiting, &core, into: &effects)
        } else {
            forwarder.giveBack(write, &core, into: &effects)
        }
    }

    var gatheredCount: Int { gathered.count }

    func awaits(_ index: Index) -> Bool { proposed.first?.index == index }

    mutating func answer(_ entry: Entry, with outcome: Outcome, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard proposed.first?.index == entry.index, let write = proposed.popFirst() else { return }
        // The index alone does not make it ours: another leader's entry may stand there.
        let result: Answer.Result = write.term == entry.term ? .outcome(outcome) : .failed(.overtaken)
        core.answer(write.id, size: write.size, result, into: &effects)
    }

    mutating func noteLeadership(_ forwarder: inout Forwarder, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        if firstLeaderAt == nil, core.raft.leader != nil { firstLeaderAt = core.now }
        if core.raftEffects.roleChanged != nil, core.raft.role != .leader { loseLeadership(&forwarder, &core, into: &effects) }
    }

    /// What was proposed here and is not committed is in doubt now: a later leader may commit it or not. That is mostly known
    /// after one election, when this member applies what stands at those indexes; so the answers wait that long.
    private mutating func loseLeadership(_ forwarder: inout Forwarder, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        if doubtExpiry == .never, !proposed.isEmpty { doubtExpiry = core.now + core.raft.parameters.electionTimeout.upperBound }
        while let write = gathered.popFirst() { forwarder.giveBack(write, &core, into: &effects) }
    }

    /// Gives up what stays in doubt for too long, and, as this member leads again, what is not in its log any more. What is
    /// committed is in no doubt, and is answered when it is applied.
    mutating func settleDoubts(_ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard doubtExpiry != .never else { return }
        let leads = core.raft.role == .leader
        guard leads || core.now >= doubtExpiry else { return }
        doubtExpiry = .never
        while let write = proposed.last, write.index > core.raft.commitIndex, !leads || core.raft.term(at: write.index) != write.term {
            proposed.removeLast()
            core.answer(write.id, size: write.size, .failed(.leadershipLost), into: &effects)
        }
    }

    mutating func giveUpCovered(by point: SnapshotPoint, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        // Writes of a leader that was, committed and not yet applied: they are in it, with what answer nobody can tell.
        while let write = proposed.first, write.index <= point.index {
            proposed.removeFirst()
            core.answer(write.id, size: write.size, .failed(.leadershipLost), into: &effects)
        }
    }

    /// Refuses a write that this leader cannot take, unless it was taken before.
    ///
    /// A request of a session may be a repeat. "If a server receives a command whose serial number has already been executed, it
    /// responds immediately without re-executing the request" (dissertation 6.3): so no limit and no full disk makes "not applied" of
    /// what was applied.
    mutating func refuse(_ write: HeldRequest, _ failure: Failure, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        let (id, size) = (write.request.id, write.request.size)
        if let first = core.firstAnswer(to: write.request.body) {
            core.answer(id, size: size, first, into: &effects)
        } else if write.request.body.isInSession, core.keyspace.appliedIndex < core.raft.lastIndex {
            refusals.append(HeldRefusal(request: write, failure: failure, index: core.raft.lastIndex))
        } else {
            core.answer(id, size: size, .failed(failure), into: &effects)
        }
    }

    /// Answers the refusals whose time has come. A member that leads no more asks the next leader instead. On full disks nothing may be
    /// applied for long.
    mutating func settleRefusals(_ forwarder: inout Forwarder, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        while let first = refusals.first,
            core.raft.role != .leader || first.index <= core.keyspace.appliedIndex || first.request.expiry <= core.now
        {
            refusals.removeFirst()
            let (id, size) = (first.request.request.id, first.request.request.size)
            if let earlier = core.firstAnswer(to: first.request.request.body) {
                core.answer(id, size: size, earlier, into: &effects)
            } else if core.raft.role == .leader {
                let isCertain = first.index <= core.keyspace.appliedIndex
                core.answer(id, size: size, .failed(isCertain ? first.failure : .inDoubt(first.failure.message)), into: &effects)
            } else {
                forwarder.giveBack(first.request, &core, into: &effects)
            }
        }
    }
}

extension Request.Body {
    /// Whether it may have been asked before, under the same number.
    fileprivate var isInSession: Bool {
        if case .propose(let proposal, _) = self { proposal.kind == .command && proposal.sessionID != 0 } else { false }
    }
}
