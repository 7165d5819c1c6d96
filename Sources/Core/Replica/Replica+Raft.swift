@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace
import Storage

// One step of Raft, and obedience to its effects, in their order (house law: the order is part of the algorithm).
extension Replica {
    mutating func advanceRaft(into effects: inout ReplicaEffects) {
        gatherReads()
        let proposing = propose()
        raiseFeatureLevel()
        proposeSettings()
        let ending = endLeases()
        tick()
        relieveDisks()
        proposeSnapshotMark()
        if !changes.isEmpty { proposeChange(into: &effects) }
        input.applied = keyspace.appliedIndex
        input.isReplaying = hasBacklog || isWarmingUp && keyspace.appliedIndex < raft.knownCommit
        input.isDiskFull = isDiskFull
        input.diskRoom = storage.diskRoomBytes
        screenEntries(into: &effects)
        let transferTarget = input.transferTo
        raft.step(&input, into: &raftEffects)
        input.removeAll()
        // Only a simulator lives to see this.
        if raft.brokenLaw != nil { return }
        effects.send.append(contentsOf: raftEffects.sendNow)
        write()
        sendWhenDurable(into: &effects)
        settleDoubts(into: &effects)
        settleProposals(proposing, into: &effects)
        settleEnds(ending, into: &effects)
        settleRounds(into: &effects)
        for load in raftEffects.loads { self.load(load) }
        sendSnapshots(into: &effects)
        if let index = raftEffects.compacted {
            storage.compact(through: index)
            firstIndex = storage.firstIndex
        }
        if firstLeaderAt == nil, raft.leader != nil { firstLeaderAt = now }
        if raftEffects.roleChanged != nil, raft.role != .leader { loseLeadership(into: &effects) }
        settleTransfer(to: transferTarget, into: &effects)
        if !changes.isEmpty { settleChanges(into: &effects) }
        effects.events.append(contentsOf: raftEffects.events)
        effects.isContradicted = raftEffects.isContradicted
        raftEffects.removeAll()
    }

    /// Moves gathered writes into Raft's input, unless the disk is busy: they then go out together when it is done,
    /// in one write and one message to each follower (group commit).
    private mutating func propose() -> Int {
        guard !gathered.isEmpty, issued == durable, now >= writableAt else { return 0 }
        var bytes = 0
        var count = 0
        for waiting in gathered {
            let proposal = waiting.request.body.proposal
            guard count == 0 || bytes + proposal.data.count <= limits.proposeBytesPerTurn else { break }
            bytes += proposal.data.count
            count += 1
            input.proposals.append(proposal)
        }
        return count
    }

    /// A new store begins at revision 1 once its feature level is raised, so its first writes wait for that. An absent member holds
    /// the level back: the wait then ends half of `leaderWait` after the first election.
    var writableAt: Instant {
        guard keyspace.revision == 0, keyspace.featureLevel < .history, limits.featureLevel >= .history else { return now }
        return firstLeaderAt.map { $0 + Interval(nanoseconds: limits.leaderWait.nanoseconds / 2) } ?? .never
    }

    private mutating func write() {
        guard let write = raftEffects.write else { return }
        issued = write.token
        record.update { $0.write = write }
        storage.write(
            token: write.token.rawValue, hardState: write.hardState, truncateFrom: write.truncateFrom,
            restartAfter: write.restartAfter, entries: write.entries)
        if write.restartAfter != nil { firstIndex = storage.firstIndex }
    }

    /// Pitfalls 4 and 36: a vote or an acknowledgement waits for the write it stands for. Without a write of its own it
    /// waits for all earlier ones.
    private mutating func sendWhenDurable(into effects: inout ReplicaEffects) {
        guard !raftEffects.sendAfterWrite.isEmpty else { return }
        if issued == durable || limits.sabotage == .sentBeforeSync {
            effects.send.append(contentsOf: raftEffects.sendAfterWrite)
        } else {
            for message in raftEffects.sendAfterWrite { whenDurable.append((issued, message)) }
        }
    }

    private mutating func settleProposals(_ count: Int, into effects: inout ReplicaEffects) {
        guard count > 0 else { return }
        guard case .accepted(let term, let first, _) = raftEffects.proposals else {
            for _ in 0..<count { refuse(gathered.removeFirst(), into: &effects) }
            return
        }
        for offset in 0..<count {
            let request = gathered.removeFirst().request
            if limits.sabotage == .answeredBeforeCommit {
                let outcome = Outcome(revision: keyspace.revision + 1, result: .none)
                answer(request.id, size: request.body.size, .outcome(outcome), into: &effects)
                continue
            }
            proposed.append(
                ProposedWrite(
                    id: request.id, index: first.advanced(by: offset), term: term, size: request.body.size))
        }
    }

    /// A write that Raft did not take: nothing of it is anywhere.
    private mutating func refuse(_ write: HeldRequest, into effects: inout ReplicaEffects) {
        if raftEffects.proposals == .refused(.overloaded) {
            refuse(write, .tooManyWaiting, into: &effects)
        } else {
            giveBack(write, into: &effects)
        }
    }

    /// A write that was gathered by a leader that is none any more, and so was never proposed.
    mutating func giveBack(_ write: HeldRequest, into effects: inout ReplicaEffects) {
        guard !write.request.body.isForwarded, write.expiry > now else {
            answer(write.request.id, size: write.request.body.size, .failed(.notLeader), into: &effects)
            return
        }
        pauseDispatch()
        hold(write.request, until: write.expiry)
    }

    /// What was proposed here and is not committed is in doubt now: a later leader may commit it or not. That is mostly known
    /// after one election, when this member applies what stands at those indexes; so the answers wait that long.
    private mutating func loseLeadership(into effects: inout ReplicaEffects) {
        if doubtExpiry == .never, !proposed.isEmpty { doubtExpiry = now + raft.parameters.electionTimeout.upperBound }
        while let write = gathered.popFirst() { giveBack(write, into: &effects) }
    }

    /// Gives up what stays in doubt for too long, and, as this member leads again, what is not in its log any more. What is
    /// committed is in no doubt, and is answered when it is applied.
    private mutating func settleDoubts(into effects: inout ReplicaEffects) {
        guard doubtExpiry != .never else { return }
        let leads = raft.role == .leader
        guard leads || now >= doubtExpiry else { return }
        doubtExpiry = .never
        while let write = proposed.last, write.index > raft.commitIndex, !leads || raft.term(at: write.index) != write.term {
            proposed.removeLast()
            answer(write.id, size: write.size, .failed(.leadershipLost), into: &effects)
        }
    }

    /// `target`: to whom this step was to begin a transfer. Only such a step refuses one.
    private mutating func settleTransfer(to target: MemberID?, into effects: inout ReplicaEffects) {
        guard let pending = transfer else { return }
        let result: Answer.Result
        switch raftEffects.transfer {
        case .done: result = .leadershipTransferred
        case .refused:
            guard let target else { preconditionFailure("a transfer was refused that nobody asked for") }
            result = .failed(Failure(raft.transferRefusal(to: target)))
        case .timedOut: result = .failed(.transferTimedOut)
        case nil:
            guard now >= pending.expiry else { return }
            result = .failed(.transferTimedOut)
        }
        transfer = nil
        answer(pending.id, size: 0, result, into: &effects)
    }
}

extension Failure {
    /// Of a transfer of leadership.
    fileprivate init(_ refusal: TransferRefusal?) {
        switch refusal {
        case .notLeader: self = .notLeader
        case .transferring, nil:
            self.init(.failedPrecondition, "leadership is being handed over already: try again in a moment", notApplied: true)
        case .notVoter:
            self.init(.failedPrecondition, "that member cannot lead: it is no voter of this cluster", notApplied: true)
        case .silent:
            self.init(
                .failedPrecondition, "that member cannot lead now: the leader has not heard from it lately", notApplied: true)
        }
    }
}
