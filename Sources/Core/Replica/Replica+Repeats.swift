import Base
import Consensus
import DequeModule
import Keyspace

// A request of a session may be a repeat. "If a server receives a command whose serial number has already been executed, it
// responds immediately without re-executing the request" (dissertation 6.3): so no limit and no full disk makes "not applied" of
// what was applied.
extension Replica {
    /// A refusal that waits until it is known whether an earlier attempt was applied.
    struct HeldRefusal {
        var request: HeldRequest
        var failure: Failure
        /// Then all is applied that was in the log when the repeat came.
        var index: Index
    }

    /// What a request was answered the first time; nil when it is no repeat, as far as this member has applied the log. A turn decodes
    /// only a few long answers: the other repeats stay in doubt, and their clients ask again.
    public mutating func firstAnswer(to body: Request.Body) -> Answer.Result? {
        guard case .propose(let proposal, _) = body, proposal.kind == .command, proposal.sessionID != 0, proposal.sequence > 0,
            judgeCaller(of: proposal).refusal == nil
        else { return nil }
        let work = keyspace.work(ofAnswerTo: proposal.sequence, in: proposal.sessionID)
        if work > 0, let allowance = try? Command.unfold(proposal.data, version: proposal.version).allowance, work > allowance {
            let failure = OperationFailure(operation: 0, reason: .overAllowance(needed: UInt64(work)))
            return .outcome(Outcome(revision: keyspace.revision, result: .failed(failure)))
        }
        guard work == 0 || budget.reads > 0 else { return .failed(.inDoubt("the member is too busy to repeat a long answer")) }
        budget.reads -= work
        return keyspace.answer(to: proposal.sequence, in: proposal.sessionID).map(Answer.Result.outcome)
    }

    /// Refuses a write that this leader cannot take, unless it was taken before.
    mutating func refuse(_ write: HeldRequest, _ failure: Failure, into effects: inout ReplicaEffects) {
        let (id, size) = (write.request.id, write.request.body.size)
        if let first = firstAnswer(to: write.request.body) {
            answer(id, size: size, first, into: &effects)
        } else if write.request.body.isInSession, keyspace.appliedIndex < raft.lastIndex {
            refusals.append(HeldRefusal(request: write, failure: failure, index: raft.lastIndex))
        } else {
            answer(id, size: size, .failed(failure), into: &effects)
        }
    }

    /// Answers the refusals whose time has come. A member that leads no more asks the next leader instead. On full disks nothing may be
    /// applied for long.
    mutating func settleRefusals(into effects: inout ReplicaEffects) {
        while let first = refusals.first,
            raft.role != .leader || first.index <= keyspace.appliedIndex || first.request.expiry <= now
        {
            refusals.removeFirst()
            let (id, size) = (first.request.request.id, first.request.request.body.size)
            if let answer = firstAnswer(to: first.request.request.body) {
                self.answer(id, size: size, answer, into: &effects)
            } else if raft.role == .leader {
                let isCertain = first.index <= keyspace.appliedIndex
                answer(id, size: size, .failed(isCertain ? first.failure : .inDoubt(first.failure.message)), into: &effects)
            } else {
                giveBack(first.request, into: &effects)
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
