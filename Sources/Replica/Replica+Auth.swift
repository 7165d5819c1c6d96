public import Base
import Consensus
public import Keyspace

// When the keyspace is asked to judge a caller (docs/decisions/users.md).
extension Replica {
    /// As far as this member has applied the log.
    public var auth: AuthTable { keyspace.auth }
    public var isAuthOn: Bool { keyspace.isAuthOn }
    public func refusal(of right: Right, to caller: Caller) -> AuthRefusal? { keyspace.refusal(of: right, to: caller) }
    public func needsRenewal(_ caller: Caller) -> Bool { keyspace.needsRenewal(caller) }

    /// Authentication is off, but an entry that is not applied yet may turn it on.
    public var mayTurnAuthOn: Bool {
        guard !isAuthOn, appliedIndex < raft.lastIndex else { return false }
        return raft.entries(from: appliedIndex.next, through: raft.lastIndex, maxBytes: .max)?.contains { $0.kind == .auth } ?? true
    }

    /// Judges a request that becomes no entry, at the moment when it is answered. True when it was refused, or postponed as a read.
    mutating func forbids(_ request: Request, mayWait: Bool = false, into effects: inout ReplicaEffects) -> Bool {
        guard keyspace.isAuthOn || request.caller.isStranger else { return false }
        let allowed = mayWait ? lookupsAllowed : Keyspace.mostLookups
        var left = allowed
        let refusal = keyspace.refusal(to: request.caller, lookups: &left, unless: request.body.allRights)
        readWork += allowed - left
        guard let refusal else { return false }
        if left < 0, allowed < Keyspace.mostLookups {
            postponedReads.append(request)
        } else {
            answer(request.id, size: 0, .failed(refusal.failure), into: &effects)
        }
        return true
    }

    /// What a proposal would come to because of its caller, if it were applied now. Nil also when this turn has no time to find out:
    /// the entry is judged when it is applied.
    mutating func refusal(of proposal: Proposal) -> Outcome? {
        let allowed = lookupsAllowed
        var left = allowed
        let refusal = keyspace.refusal(
            of: proposal.kind, proposal.data, version: proposal.version, session: proposal.sessionID, sequence: proposal.sequence,
            to: proposal.caller, lookups: &left)
        readWork += allowed - left
        return left < 0 && allowed < Keyspace.mostLookups ? nil : refusal
    }

    /// A turn that has used up its budget still judges requests whose rights are simple.
    private var lookupsAllowed: Int { readWork < limits.workPerTurn ? Keyspace.mostLookups : limits.simpleLookups }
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
        }
    }

    /// Answered with an outcome without a result.
    public static func change(_ change: AuthChange) -> Request.Body {
        .propose(Proposal(kind: .auth, version: AuthChange.version, data: change.encode()), isForwarded: false)
    }
}

/// Ends watches whose callers may not read their keys, or no longer: before anything is told that was applied after the right was taken
/// away.
struct WatchRights: Sendable {
    private var watches: [WatchID: (keys: KeyRange, caller: Caller)] = [:]
    /// Of the users and tokens that were seen last.
    private var generation: UInt64 = 0
    private var rules: (revision: UInt64, isOn: Bool) = (0, false)
    /// Watches to be judged again after a change of users or roles.
    private var doubtful: ArraySlice<WatchID> = []

    /// A user with a hundred roles takes 20 µs for each.
    private static let judgedPerTurn = 1_000

    /// Until then no watcher may be told anything.
    var isSettled: Bool { doubtful.isEmpty }

    /// Passes the inputs of a turn on to `watchers`.
    mutating func pass(_ inputs: [WatchInput], to watchers: inout Watchers, _ keyspace: borrowing Keyspace, into news: inout [WatchNews]) {
        var judged: [WatchID] = []
        if generation != keyspace.authGeneration { judged = noteChange(of: keyspace.auth) }
        for input in inputs {
            watchers.take(input)
            if case .end(let id) = input { watches[id] = nil }
            guard case .begin(let id, let request, _, let caller, _) = input else { continue }
            watches[id] = (request.keys, caller)
            judged.append(id)
        }
        if !doubtful.isEmpty {
            judged += doubtful.prefix(Self.judgedPerTurn)
            doubtful = doubtful.dropFirst(Self.judgedPerTurn)
        }
        for id in judged {
            guard let watch = watches[id], let refusal = keyspace.refusal(of: .read(watch.keys), to: watch.caller) else { continue }
            watches[id] = nil
            watchers.take(.end(id))
            news.append(WatchNews(watchers: [id], revision: 0, ending: .forbidden(refusal)))
        }
    }

    /// Returns the watches to judge at once. Any user can end a token, so that must not hold up the watches of others.
    private mutating func noteChange(of auth: AuthTable) -> [WatchID] {
        generation = auth.generation
        guard rules != (auth.revision, auth.isOn) else { return watches.filter { auth[$0.value.caller] == nil }.keys.sorted() }
        rules = (auth.revision, auth.isOn)
        doubtful = watches.keys.sorted()[...]
        return []
    }

    /// Forgets the watches that this news ends.
    mutating func note(_ news: [WatchNews]) {
        for news in news where news.ending != nil {
            for id in news.watchers { watches[id] = nil }
        }
    }
}
