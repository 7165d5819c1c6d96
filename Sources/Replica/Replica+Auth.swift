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
            postpone(request)
        } else {
            answer(request.id, size: 0, .failed(refusal.failure), into: &effects)
        }
        return true
    }

    /// What a proposal would come to because of its caller, if it were applied now. This turn may have no time to find out:
    /// the entry is then judged only when it is applied.
    mutating func judgeCaller(of proposal: Proposal) -> (refusal: Outcome?, isJudged: Bool) {
        guard keyspace.isAuthOn else { return (nil, true) }
        let allowed = lookupsAllowed
        var left = allowed
        let refusal = keyspace.refusal(
            of: proposal.kind, proposal.data, version: proposal.version, session: proposal.sessionID, sequence: proposal.sequence,
            to: proposal.caller, lookups: &left)
        readWork += allowed - left
        return left < 0 && allowed < Keyspace.mostLookups ? (nil, false) : (refusal, true)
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
///
/// A watch is judged when it is about to be told something. So a change of users costs no work for each watch at once, and every watch
/// is judged within ten seconds: it hears of its progress that often.
struct WatchRights: Sendable {
    private var watches: [WatchID: (keys: KeyRange, caller: Caller)] = [:]
    /// The watches that are allowed as of `generation`.
    private var allowed: Set<WatchID> = []
    private var generation: UInt64 = 0

    /// Passes the inputs of a turn on to `watchers`.
    mutating func pass(_ inputs: [WatchInput], to watchers: inout Watchers) {
        for input in inputs {
            watchers.take(input)
            if case .end(let id) = input { forget(id) }
            guard case .begin(let id, let request, _, let caller, _) = input else { continue }
            forget(id)
            watches[id] = (request.keys, caller)
        }
    }

    /// Takes forbidden watches out of a turn's news, and ends them.
    mutating func screen(_ news: inout [WatchNews], of watchers: inout Watchers, _ keyspace: borrowing Keyspace) {
        guard !news.isEmpty else { return }
        if generation != keyspace.authGeneration { (generation, allowed) = (keyspace.authGeneration, []) }
        var endings: [WatchNews] = []
        if allowed.count < watches.count {
            for id in news.flatMap(\.watchers) where !allowed.contains(id) {
                guard let watch = watches[id] else { continue }
                if let refusal = keyspace.refusal(of: .read(watch.keys), to: watch.caller) {
                    forget(id)
                    watchers.take(.end(id))
                    endings.append(WatchNews(watchers: [id], revision: 0, ending: .forbidden(refusal)))
                } else {
                    allowed.insert(id)
                }
            }
        }
        if !endings.isEmpty {
            for place in news.indices { news[place].watchers.removeAll { !allowed.contains($0) } }
            news = news.filter { !$0.watchers.isEmpty } + endings
        }
        for news in news where news.ending != nil { for id in news.watchers { forget(id) } }
    }

    private mutating func forget(_ id: WatchID) {
        watches[id] = nil
        allowed.remove(id)
    }
}
