import Admission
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

    /// Hands a request back to the scheduler, and gives its room back.
    mutating func postpone(_ request: Request, in lane: Lane, into effects: inout ReplicaEffects) {
        requestCount -= 1
        requestBytes -= request.body.size
        effects.postponed.append((request, lane))
    }

    /// What a local read tells beside its answer. A message that came in this turn is heard after it.
    var age: LocalAge { LocalAge(appliedIndex: keyspace.appliedIndex, leaderHeard: leaderHeard) }

    /// Reads of one key have a lane of their own, so they do not wait behind scans. The size of the value is looked up only in a turn
    /// that is out of time.
    private func lane(of command: Command) -> Lane {
        if command.isLookup, budget.lookups > 0 { return .lookups }
        if case .transaction(let transaction) = command, transaction.stepCount >= limits.longRead { return .longReads }
        return keyspace.keys(seenBy: command, most: limits.longRead) == limits.longRead ? .longReads : command.isLookup ? .lookups : .reads
    }

    mutating func answerRead(_ request: Request, age: LocalAge? = nil, into effects: inout ReplicaEffects) {
        switch request.body {
        case .read(let command, _):
            let lane = lane(of: command)
            guard budget[lane] > 0 || request.isUrgent && lane != .longReads else { return postpone(request, in: lane, into: &effects) }
            guard !forbids(request, mayWait: true, into: &effects) else { return }
            // A transaction of half a million reads would hold up the loop as long as an election takes.
            if let refusal = keyspace.refusal(for: command, limits: limits.keyspace) {
                return answer(request.id, size: 0, .failed(refusal), into: &effects)
            }
            var work = 0
            answer(request.id, size: 0, .outcome(keyspace.read(command, work: &work)), age: age, into: &effects)
            budget[lane] -= lane == .longReads ? max(work, limits.leastWorkOfLongRead) : work
        case .freeze:
            guard !forbids(request, mayWait: true, into: &effects) else { return }
            answer(request.id, size: 0, .frozen(keyspace.frozen()), age: age, into: &effects)
        case .lease(let question, _):
            guard !forbids(request, mayWait: true, into: &effects) else { return }
            answerLease(question, request, into: &effects)
        case .propose, .log, .changeMembers, .transferLeadership, .slot:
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
