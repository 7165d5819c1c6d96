import Admission
import Base
import Consensus
import Keyspace

// Answers that need only the store as it is.
extension ReplicaCore {
    /// Answers a request and gives its room back.
    mutating func answer(
        _ id: RequestID, size: Int, _ result: Answer.Result, age: LocalAge? = nil, into effects: inout ReplicaEffects
    ) {
        requestCount -= 1
        requestBytes -= size
        effects.answers.append(Answer(id: id, result: result, age: age))
    }

    /// Hands a request back to the scheduler, and gives its room back.
    mutating func postpone(_ request: Request, in lane: Lane, into effects: inout ReplicaEffects) {
        requestCount -= 1
        requestBytes -= request.size
        effects.postponed.append((request, lane))
    }

    mutating func read(_ command: Command, for request: Request, age: LocalAge?, into effects: inout ReplicaEffects) {
        let lane = lane(of: command)
        guard budget[lane] > 0 || request.isUrgent && lane != .longReads else { return postpone(request, in: lane, into: &effects) }
        guard !forbids(request, mayWait: true, into: &effects) else { return }
        // A transaction of half a million reads would hold up the loop as long as an election takes.
        if let refusal = keyspace.refusal(for: command, limits: limits.keyspace) {
            return answer(request.id, size: 0, .failed(refusal), into: &effects)
        }
        guard !keyspace.mayRebuild(moreThan: limits.mostRebuiltBytes, for: command) else {
            budget[lane] -= limits.leastWorkOfLongRead
            return answer(request.id, size: 0, .needsWorker, age: age, into: &effects)
        }
        var work = 0
        answer(request.id, size: 0, .outcome(keyspace.read(command, work: &work)), age: age, into: &effects)
        budget[lane] -= lane == .longReads ? max(work, limits.leastWorkOfLongRead) : work
    }

    /// Reads of one key have a lane of their own, so they do not wait behind scans. The size of the value is looked up only in a turn
    /// that is out of time.
    private func lane(of command: Command) -> Lane {
        if command.isLookup, budget.lookups > 0 { return .lookups }
        if case .transaction(let transaction) = command, transaction.stepCount >= limits.longRead { return .longReads }
        return keyspace.keys(seenBy: command, most: limits.longRead) == limits.longRead ? .longReads : command.isLookup ? .lookups : .reads
    }

    /// What a request was answered the first time; nil when it is no repeat, as far as this member has applied the log. A turn decodes
    /// only a few long answers: the other repeats stay in doubt, and their clients ask again.
    mutating func firstAnswer(to body: Request.Body) -> Answer.Result? {
        guard case .propose(let proposal, _) = body, proposal.kind == .command, proposal.sessionID != 0, proposal.sequence > 0,
            judgeCaller(of: proposal).refusal == nil
        else { return nil }
        let work = keyspace.work(ofAnswerTo: proposal.sequence, in: proposal.sessionID)
        if work > 0, let allowance = try? Command.unfold(proposal.data, version: proposal.version).allowance, work > allowance {
            let failure = OperationFailure(operation: 0, reason: .overAllowance(needed: UInt64(work)))
            return .outcome(Outcome(revision: keyspace.revision, result: .failed(failure)))
        }
        guard work == 0 || budget.reads > 0 else { return .failed(.inDoubt("the member is too busy to resend a large response")) }
        budget.reads -= work
        return keyspace.answer(to: proposal.sequence, in: proposal.sessionID).map(Answer.Result.outcome)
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
