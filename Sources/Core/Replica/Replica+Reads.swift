@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace

// Reads without log entries (dissertation 6.4): all that wait at the same time share one read index.
extension Replica {
    mutating func gather(_ request: Request, _ expiry: Instant) {
        if raft.leader == nil {
            hold(request, until: expiry)
        } else {
            gatheredReads.append(HeldRequest(request: request, expiry: expiry))
        }
    }

    /// At once where this member leads and holds a lease (6.4.1). Its time is that of the turn, which is read after the
    /// request was: a process that stands still in between reads nothing stale.
    mutating func readByLease(_ request: Request, _ expiry: Instant, into effects: inout ReplicaEffects) {
        if raft.role == .leader { input.wantsLease = true }
        guard let index = raft.leaseReadIndex(at: now) else { return gather(request, expiry) }
        if index <= keyspace.appliedIndex {
            answerRead(request, into: &effects)
        } else if let last = confirmed.indices.last, confirmed[last].index >= index {
            confirmed[last].requests.append(HeldRequest(request: request, expiry: expiry))
        } else {
            confirmed.append(
                ConfirmedRound(
                    index: index, expiry: now + limits.leaderWait,
                    requests: [HeldRequest(request: request, expiry: expiry)]))
        }
    }

    /// Begins a round for the reads that gathered, unless enough rounds are under way: then they wait for the next.
    mutating func gatherReads() {
        guard !gatheredReads.isEmpty, rounds.count < limits.maxReadRounds else { return }
        lastReadToken += 1
        let token = ReadToken(lastReadToken)
        rounds.append(ReadRound(token: token, requests: gatheredReads))
        input.areReadsShared = gatheredReads.count > 1
        gatheredReads = []
        gatheredReads.reserveCapacity(rounds.last?.requests.count ?? 0)
        input.reads.append(token)
    }

    mutating func settleRounds(into effects: inout ReplicaEffects) {
        for answer in raftEffects.reads {
            guard let position = rounds.firstIndex(where: { $0.token == answer.token }) else {
                preconditionFailure("a read index for a round that does not wait for one")
            }
            let round = rounds.remove(at: position)
            switch answer.outcome {
            case .ready(let index):
                // A read by lease may have come later and need more.
                confirmed.append(
                    ConfirmedRound(
                        index: max(index, confirmed.last?.index ?? 0), expiry: now + limits.leaderWait,
                        requests: round.requests))
            case .lostLeadership, .noLeader, .overloaded:
                // Nothing was read: another leader may be asked, as long as the caller waits.
                pauseDispatch()
                for waiting in round.requests {
                    if waiting.request.body.isForwarded {
                        self.answer(waiting.request.id, size: waiting.request.body.size, .failed(.notLeader), into: &effects)
                    } else {
                        hold(waiting.request, until: waiting.expiry)
                    }
                }
            }
        }
    }

    /// Answers reads once their index is applied. Fails them after `leaderWait`, or at once when the disk hangs or has no room.
    mutating func answerConfirmedReads(into effects: inout ReplicaEffects) {
        while let round = confirmed.first {
            let isApplied = round.index <= keyspace.appliedIndex || limits.sabotage == .readPassesLongEntry && longEntry != nil
            let isLate = round.expiry <= now && longEntry == nil
            guard isApplied || isLate || lagsByHungDisk || isDiskFull && round.index > raft.lastIndex else { return }
            confirmed.removeFirst()
            for waiting in round.requests {
                if !isApplied {
                    answer(waiting.request.id, size: waiting.request.body.size, .failed(.behind), into: &effects)
                } else if case .propose = waiting.request.body {
                    resumeWrite(waiting, into: &effects)
                } else {
                    answerRead(waiting.request, into: &effects)
                }
            }
        }
    }

    mutating func postpone(_ read: Request) { postponedReads.append(read, of: keyspace.auth.userID(of: read.caller)) }

    /// Reads for which the last turn had no time. That the state is newer by now does no harm to any of them.
    /// A user keeps its turn until the budget is spent. Otherwise it would get one cheap read for each costly read of another user.
    mutating func answerPostponedReads(into effects: inout ReplicaEffects) {
        defer { postponedReads.endTurn() }
        while max(readWork, lookupWork) < limits.workPerTurn, let request = postponedReads.popWithinTurn() {
            guard request.deadline > now else {
                answer(request.id, size: 0, .failed(.tooManyWaiting), into: &effects)
                continue
            }
            switch request.body {
            case .read(_, .local), .freeze(.local, _): answerRead(request, age: age, into: &effects)
            default: answerRead(request, into: &effects)
            }
        }
    }

    public func keys(seenBy command: Command, most: Int) -> Int { keyspace.keys(seenBy: command, most: most) }
    public func work(ofRevoking lease: UInt64) -> Int { keyspace.work(ofRevoking: lease) }
    public func work(ofWrite command: Command, most: Int) -> Int { keyspace.work(ofWrite: command, most: most) }

    /// What a local read tells beside its answer. A message that came in this turn is heard after it.
    var age: LocalAge { LocalAge(appliedIndex: keyspace.appliedIndex, leaderHeard: leaderHeard) }

    mutating func answerRead(_ request: Request, age: LocalAge? = nil, into effects: inout ReplicaEffects) {
        // As of before its rights are judged: they may cost a whole turn's work, and the read would then wait for ever.
        let hasTime = readWork < limits.workPerTurn
        guard !forbids(request, mayWait: true, into: &effects) else { return }
        switch request.body {
        case .read(let command, _):
            // A transaction of half a million reads would hold up the loop as long as an election takes.
            if let refusal = keyspace.refusal(for: command, limits: limits.keyspace) {
                answer(request.id, size: 0, .failed(refusal), into: &effects)
            } else if command.isLookup ? lookupWork >= limits.workPerTurn : !hasTime {
                postpone(request)
            } else {
                let outcome = command.isLookup ? keyspace.read(command, work: &lookupWork) : keyspace.read(command, work: &readWork)
                answer(request.id, size: 0, .outcome(outcome), age: age, into: &effects)
            }
        case .freeze:
            answer(request.id, size: 0, .frozen(keyspace.frozen()), age: age, into: &effects)
        case .lease(let question, _):
            answerLease(question, request, into: &effects)
        case .propose, .log, .changeMembers, .transferLeadership:
            preconditionFailure("only reads are answered from the store")
        }
    }
}

extension Command {
    fileprivate var isLookup: Bool {
        switch self {
        case .single(.get), .single(.strlen), .single(.ping): true
        default: false
        }
    }
}
