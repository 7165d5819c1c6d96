import Admission
public import Base
import Consensus
public import Keyspace

// When the keyspace is asked to judge a caller (docs/decisions/users.md).
extension Replica {
    /// As far as this member has applied the log.
    public var auth: AuthTable { keyspace.auth }
    public var isAuthOn: Bool { keyspace.isAuthOn }
    public func refusal(of right: Right, to caller: Caller) -> AuthRefusal? { keyspace.refusal(of: right, to: caller) }

    /// True when a few lookups show that the caller has the right. False does not mean a refusal.
    public func plainlyGrants(_ right: Right, to caller: Caller) -> Bool {
        keyspace.grants(right, to: caller, within: limits.simpleLookups)
    }

    public func work(ofJudgingLeasesIn body: Request.Body, to caller: Caller) -> Int {
        guard case .propose(let proposal, _) = body else { return 0 }
        return keyspace.work(ofJudgingLeasesIn: proposal.kind, proposal.data, version: proposal.version, to: caller)
    }

    public func needsRenewal(_ caller: Caller) -> Bool { keyspace.needsRenewal(caller) }

    /// Authentication is off, but an entry that is not applied yet may turn it on.
    public var mayTurnAuthOn: Bool {
        guard !isAuthOn, appliedIndex < raft.lastIndex else { return false }
        return raft.entries(from: appliedIndex.next, through: raft.lastIndex, maxBytes: .max)?.contains { $0.kind == .auth } ?? true
    }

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

    /// True when a leader may go on with the write. Otherwise the write was answered, or waits.
    mutating func authorize(
        _ request: Request, _ proposal: Proposal, _ expiry: Instant, hasWaited: Bool, into effects: inout ReplicaEffects
    ) -> Bool {
        let (refusal, isJudged) = judgeCaller(of: proposal)
        if let refusal {
            // It stays out of the log. But a new leader may not have applied a right that was granted: then the write waits.
            if raft.term(at: keyspace.appliedIndex) == raft.term {
                answer(request.id, size: request.body.size, .outcome(refusal), into: &effects)
            } else {
                retry(request, until: expiry)
            }
            return false
        }
        // Judging a write costs as much as judging its entry later. So a leader that proposes only judged writes adds no more of that
        // work to the log than it can apply.
        if !isJudged || !hasWaited && !postponedSessions.isEmpty && postponedSessions[proposal.sessionID] != nil {
            if proposal.sessionID != 0 { postponedSessions[proposal.sessionID, default: 0] += 1 }
            postpone(request, in: .judging, into: &effects)
            return false
        }
        // A repeat needs no rights, so its command must not be compared with the store: that could tell a value's length.
        guard keyspace.isAuthOn, keyspace.remembers(proposal.sequence, in: proposal.sessionID), let first = firstAnswer(to: request.body)
        else { return true }
        answer(request.id, size: request.body.size, first, into: &effects)
        return false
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
        .propose(Proposal(kind: .auth, version: AuthChange.version, data: change.encode()), isForwarded: false)
    }
}
