@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace
import Storage

// Where a request goes when it comes in: to the gathered writes, to the next read round, to the leader, or into the
// waiting room until there is one.
extension Replica {
    mutating func take(_ request: Request, into effects: inout ReplicaEffects) {
        requestCount += 1
        requestBytes += request.body.size
        dispatch(request, expiry: min(request.deadline, now + limits.leaderWait), into: &effects)
    }

    /// With a planted bug: a transaction whose comparisons are judged here and now, with others in their place that come to the same
    /// wherever they are judged.
    borrowing func compared(_ body: Request.Body) -> Request.Body {
        guard case .propose(var proposal, let isForwarded) = body, proposal.version == Command.conditionalVersion,
            let awaited = try? Command.unfold(proposal.data, version: proposal.version).awaited,
            case .transaction(var transaction)? = try? Command(decoding: proposal.data, version: proposal.version),
            case .transaction(_, let succeeded) = keyspace.read(.transaction(Transaction(if: transaction.conditions, []))).result
        else { return body }
        transaction.conditions = succeeded ? [] : [Condition(.key([0]), .less, .version(0))]
        proposal.data = Command.fold(Command.transaction(transaction).encode(), awaited: awaited)
        return .propose(proposal, isForwarded: isForwarded)
    }

    /// Answers a request and gives its room back.
    mutating func answer(
        _ id: RequestID, size: Int, _ result: Answer.Result, age: LocalAge? = nil, into effects: inout ReplicaEffects
    ) {
        requestCount -= 1
        requestBytes -= size
        effects.answers.append(Answer(id: id, result: result, age: age))
    }

    mutating func dispatch(_ request: Request, expiry: Instant, into effects: inout ReplicaEffects) {
        switch request.body {
        case .propose(let proposal, _):
            dispatchWrite(request, proposal, expiry, into: &effects)
        case .read(_, .local), .freeze(.local, _):
            answerRead(request, age: age, into: &effects)
        case .read(_, .linearizable), .freeze(.linearizable, _):
            gather(request, expiry)
        case .read(_, .lease), .freeze(.lease, _):
            readByLease(request, expiry, into: &effects)
        case .lease(let question, let isForwarded):
            dispatch(question, request, isForwarded: isForwarded, expiry, into: &effects)
        case .log(let from, let maxBytes):
            guard !forbids(request, into: &effects) else { return }
            readLog(request.id, from: from, maxBytes: maxBytes, into: &effects)
        case .changeMembers(let change):
            guard !forbids(request, into: &effects) else { return }
            beginChange(request, change, into: &effects)
        case .transferLeadership(let target):
            guard !forbids(request, into: &effects) else { return }
            beginTransfer(request.id, to: target, into: &effects)
        case .slot: preconditionFailure("the scheduler grants slots")
        }
    }

    /// `hasWaited`: it was postponed, and its turn has come.
    mutating func dispatchWrite(
        _ request: Request, _ proposal: Proposal, _ expiry: Instant, hasWaited: Bool = false, into effects: inout ReplicaEffects
    ) {
        // A member that has just started or joined may not have applied the cluster's feature level: it catches up as for a read.
        if isAwaitedUnknown(proposal) { return gather(request, expiry) }
        if proposal.kind == .featureLevel, let result = answerWithoutFinalizing(proposal) {
            return answer(request.id, size: request.body.size, result, into: &effects)
        }
        // Not passed on either: a leader of an older version could only say that it cannot read it.
        if let level = Entry.neededLevel(proposal.kind, version: proposal.version), level >= .history, level > keyspace.featureLevel {
            // A new cluster raises its level a moment after it is ready, and a joiner learns it from the log.
            guard now >= writableAt, keyspace.appliedIndex > 0 else { return retry(request, until: expiry) }
            let failure: Failure =
                switch level {
                case .history: .needsUpgrade
                case .leases: .leasesUnknown
                case .users: .usersUnknown
                case .quotas: .needsFinalizing("this request")
                default: .rangesUnknown
                }
            return answer(request.id, size: request.body.size, .failed(failure), into: &effects)
        }
        if raft.role == .leader {
            guard authorize(request, proposal, expiry, hasWaited: hasWaited, into: &effects) else { return }
            gatherWrite(request, proposal, expiry, into: &effects)
        } else if request.body.isForwarded {
            answer(request.id, size: request.body.size, .failed(.notLeader), into: &effects)
        } else {
            forward(proposal, of: request, expiry, into: &effects)
        }
    }

    private mutating func gatherWrite(_ request: Request, _ proposal: Proposal, _ expiry: Instant, into effects: inout ReplicaEffects) {
        if isSnapshotShortOfRoom {
            retry(request, until: expiry)
        } else if let failure = judge(proposal) {
            refuse(HeldRequest(request: request, expiry: expiry), failure, into: &effects)
        } else {
            gathered.append(HeldRequest(request: request, expiry: expiry))
        }
    }

    private func isAwaitedUnknown(_ proposal: Proposal) -> Bool {
        keyspace.featureLevel < .awaited && proposal.kind == .command && proposal.version == Command.awaitingVersion
    }

    /// This member has caught up. If some member still could not read which answers the client awaits, the write goes without that.
    mutating func resumeWrite(_ waiting: HeldRequest, into effects: inout ReplicaEffects) {
        var (request, proposal) = (waiting.request, waiting.request.body.proposal)
        if isAwaitedUnknown(proposal) {
            // What cannot be unfolded stays as it is, and the leader refuses it.
            proposal.data = (try? Command.unfold(proposal.data, version: proposal.version).command) ?? proposal.data
            proposal.version = Command.version
            requestBytes -= request.body.size - proposal.data.count
            request.body = .propose(proposal, isForwarded: request.body.isForwarded)
        }
        dispatch(request, expiry: waiting.expiry, into: &effects)
    }

    /// Passes a request on to the leader, as soon as there is one.
    mutating func forward(_ proposal: Proposal, of request: Request, _ expiry: Instant, into effects: inout ReplicaEffects) {
        guard let leader = raft.leader, leader != id else { return hold(request, until: expiry) }
        forwarded[request.id] = HeldRequest(request: request, expiry: expiry)
        let left = request.deadline == .never ? nil : request.deadline - now
        effects.forwards.append((leader, Forward(id: request.id, deadlineLeft: left, proposal: proposal)))
    }

    /// What a leader refuses to propose. Its limits are judged here and nowhere else: once in the log, an entry is
    /// applied whatever this process was started with (pitfall: replicas that diverge by their flags).
    private func judge(_ proposal: Proposal) -> Failure? {
        if isDiskFull { return .diskFull }
        if raft.hasFullQuorum { return .disksFull }
        guard proposal.data.count + Entry.headroom <= storage.maxEntryBytes else { return .tooLarge }
        if keyspace.isMirror, proposal.kind == .command || proposal.kind == .lease {
            return .mirrors
        }
        do {
            switch proposal.kind {
            case .mirror:
                let batch = try MirrorBatch(decoding: proposal.data, version: proposal.version)
                if keyspace.space.isFull, batch.changes.contains(where: { $0.now != nil }) { return .noSpace }
                return keyspace.isMirror || batch.begins || !batch.released.isEmpty ? nil : .mirrorsNothing
            case .command:
                guard proposal.sessionID == 0 || proposal.sequence > 0 else {
                    return Failure(.invalidArgument, "a session's sequences begin at 1")
                }
                return try keyspace.refusal(encoded: proposal.data, version: proposal.version, limits: limits.keyspace)
            case .openSession:
                _ = try SessionLimits(decoding: proposal.data, version: proposal.version)
                return nil
            case .closeSession, .featureLevel:
                return nil
            case .compaction:
                guard let revision = try Compaction.decode(proposal.data) else { return .noRequest }
                // A leader that has not applied an entry of its own term may be behind what clients have seen: then the entry is judged
                // when it is applied.
                guard revision > keyspace.revision, raft.term(at: keyspace.appliedIndex) == raft.term else { return nil }
                return OperationFailure(operation: 0, reason: .revisionAhead(newest: keyspace.revision)).refusal(inTransaction: false)
            case .auth:
                _ = try AuthChange(decoding: proposal.data, version: proposal.version)
                return nil
            case .historyLimits:
                let isAgeless = try HistoryChange(decoding: proposal.data).ageMs == 0
                return isAgeless && keyspace.featureLevel < .quotas ? .needsFinalizing("history without an age limit") : nil
            case .lease:
                let change = try LeaseChange(decoding: proposal.data, version: proposal.version)
                if case .grant(_, let ttlMs) = change, !Lease.timesToLive.contains(ttlMs), keyspace.featureLevel < .quotas {
                    return .needsFinalizing("a lease of over 365 days")
                }
                if case .end = change, limits.sabotage != .oldLeaderEndsLeases { return .noRequest }
                return nil
            default:
                return .noRequest
            }
        } catch {
            return Failure(.invalidArgument, "the command cannot be read: \(error)")
        }
    }

    /// Keeps a request until there is a leader that takes it.
    mutating func hold(_ request: Request, until expiry: Instant) {
        held.append(HeldRequest(request: request, expiry: expiry))
    }

    /// Dispatches a request again after a pause.
    mutating func retry(_ request: Request, until expiry: Instant) {
        pauseDispatch()
        hold(request, until: expiry)
    }

    /// Gives the held requests another chance, and up on those whose time is over.
    mutating func redispatchHeld(into effects: inout ReplicaEffects) {
        while let first = held.first, first.expiry <= now || waitsInVain {
            held.removeFirst()
            if raft.role == .leader, isDiskFull || isSnapshotShortOfRoom, case .propose = first.request.body {
                refuse(first, .diskFull, into: &effects)
            } else {
                answer(first.request.id, size: first.request.body.size, .failed(waitsInVain ? .removed : .noLeader), into: &effects)
            }
        }
        guard !held.isEmpty, raft.leader != nil, mayRedispatch else { return }
        for _ in 0..<held.count {
            let next = held.removeFirst()
            dispatch(next.request, expiry: next.expiry, into: &effects)
        }
    }

    /// Pauses before this leader is asked again; a new leader is asked at once.
    mutating func pauseDispatch() {
        redispatchAt = now + limits.redispatchPause
        refusedBy = raft.leader
    }

    var mayRedispatch: Bool { now >= redispatchAt || raft.leader != refusedBy }

    /// Nobody will tell a member that was removed who leads now: those who wait here ask another.
    var waitsInVain: Bool { raft.isRemoved && raft.leader == nil }

    /// What became of writes that the leader was asked to propose.
    mutating func settle(_ results: inout [ForwardResult], into effects: inout ReplicaEffects) {
        for result in results {
            guard let waiting = forwarded.removeValue(forKey: result.id) else { continue }
            let size = waiting.request.body.size
            switch result.result {
            case .success(let outcome):
                answer(result.id, size: size, .outcome(outcome), into: &effects)
            case .failure(let failure)
            where failure.code == .unavailable && (failure.notApplied || limits.sabotage == .forwardRetried)
                && waiting.expiry > now && !isRefusedByMirror(waiting.request),
                .failure(let failure)
            where failure.code == .unknown && limits.sabotage == .forwardRetried && waiting.expiry > now:
                // Certain that nothing was applied, so asking the next leader cannot apply it twice.
                retry(waiting.request, until: waiting.expiry)
            case .failure(let failure) where failure.code == .unknown && waiting.request.body.isQuestion && waiting.expiry > now:
                // To ask the leader again does no harm.
                retry(waiting.request, until: waiting.expiry)
            case .failure(let failure):
                answer(result.id, size: size, .failed(failure), into: &effects)
            }
        }
        results.clear()
    }

    /// No leader will take it, as long as the store follows another one.
    private func isRefusedByMirror(_ request: Request) -> Bool {
        guard keyspace.isMirror else { return false }
        if case .propose(let proposal, _) = request.body { return proposal.kind == .command || proposal.kind == .lease }
        return request.body.isQuestion
    }

    private mutating func beginTransfer(_ request: RequestID, to target: MemberID?, into effects: inout ReplicaEffects) {
        guard raft.role == .leader, transfer == nil, let target = target ?? raft.heir else {
            let failure =
                raft.role != .leader
                ? Failure.notLeader
                : Failure(
                    .failedPrecondition, transfer == nil ? "no other voter is in contact" : "leadership is being handed over already")
            answer(request, size: 0, .failed(failure), into: &effects)
            return
        }
        transfer = PendingTransfer(id: request, expiry: now + limits.transferTimeout)
        input.transferTo = target
    }
}

extension Request.Body {
    /// What the request counts in bytes against `ReplicaLimits.maxRequestBytes`.
    public var size: Int {
        switch self {
        case .propose(let proposal, _): proposal.data.count
        case .read, .freeze, .lease, .log, .changeMembers, .transferLeadership, .slot: 0
        }
    }

    /// What is to be proposed.
    var proposal: Proposal {
        switch self {
        case .propose(let proposal, _): proposal
        case .read, .freeze, .lease, .log, .changeMembers, .transferLeadership, .slot: preconditionFailure("only writes are gathered")
        }
    }

    public var isForwarded: Bool {
        switch self {
        case .propose(_, let isForwarded), .lease(_, let isForwarded): isForwarded
        case .read, .freeze, .log, .changeMembers, .transferLeadership, .slot: false
        }
    }

    var isQuestion: Bool { if case .lease = self { true } else { false } }
}
