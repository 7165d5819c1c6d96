import Admission
import Base
import Consensus
import Keyspace

// When the keyspace is asked to judge a caller (docs/internals/decisions/security.md).
extension ReplicaCore {
    /// Judges a request that becomes no entry, at the moment when it is answered. True when it was refused, or postponed as a read.
    mutating func forbids(_ request: Request, mayWait: Bool = false, into effects: inout ReplicaEffects) -> Bool {
        guard keyspace.isAuthOn || request.caller.isStranger else { return false }
        let hasTime = !mayWait || budget.reads > 0
        var lookups = lookups(hasTime: hasTime)
        let refusal = keyspace.refusal(to: request.caller, lookups: &lookups, unless: request.body.allRights)
        budget.reads -= lookups.work
        guard let refusal else { return false }
        if lookups.isOverLimit, !hasTime {
            postpone(request, in: .reads, into: &effects)
        } else {
            answer(request.id, size: 0, .failed(refusal.failure), into: &effects)
        }
        return true
    }

    /// What a proposal would come to because of its caller, if it were applied now. This turn may have no time to find out.
    mutating func judgeCaller(of proposal: Proposal) -> (refusal: Outcome?, isJudged: Bool) {
        guard keyspace.isAuthOn else { return (nil, true) }
        let hasTime = budget.judging > 0
        var lookups = lookups(hasTime: hasTime)
        let refusal = keyspace.refusal(
            of: proposal.kind, proposal.data, version: proposal.version, session: proposal.sessionID, sequence: proposal.sequence,
            to: proposal.caller, lookups: &lookups)
        budget.judging -= lookups.work
        return lookups.isOverLimit && !hasTime ? (nil, false) : (refusal, true)
    }

    /// A turn that has used up its budget still judges requests whose rights are simple.
    private func lookups(hasTime: Bool) -> Lookups { Lookups(upTo: hasTime ? Lookups.mostWork : limits.simpleLookups) }
}

extension Request.Body {
    /// Whether `isGranted` holds for each right that the request needs.
    public func allRights(_ isGranted: (Right) -> Bool) -> Bool {
        switch self {
        case .propose(let proposal, _): proposal.kind.allRights(proposal.data, version: proposal.version, isGranted)
        case .read(let command, _): command.allRights(isGranted)
        case .freeze(_, let right): isGranted(right)
        case .lease(.keepAlive(let id), _): isGranted(.writeLease(id))
        case .lease(.timeToLive, _): isGranted(.signedIn)
        case .log: isGranted(.inspect)
        case .changeMembers, .transferLeadership: isGranted(.administer)
        case .slot: true
        }
    }

    /// Answered with an outcome without a result.
    public static func change(_ change: AuthChange) -> Request.Body {
        .propose(Proposal(kind: .auth, version: change.version, data: change.encode()), isForwarded: false)
    }
}
