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

    /// Judges a request that becomes no entry, at the moment when it is answered. True when it was refused.
    mutating func forbids(_ request: Request, into effects: inout ReplicaEffects) -> Bool {
        guard keyspace.isAuthOn || request.caller.isStranger else { return false }
        var refusal: AuthRefusal?
        if case .read(let command, _) = request.body {
            refusal = keyspace.refusal(of: command, to: request.caller)
        } else {
            _ = request.body.allRights {
                refusal = keyspace.refusal(of: $0, to: request.caller)
                return refusal == nil
            }
        }
        if let refusal { answer(request.id, size: 0, .failed(refusal.failure), into: &effects) }
        return refusal != nil
    }

    /// What a proposal would come to because of its caller, if it were applied now.
    func refusal(of proposal: Proposal) -> Outcome? {
        keyspace.refusal(
            of: proposal.kind, proposal.data, version: proposal.version, session: proposal.sessionID, sequence: proposal.sequence,
            to: proposal.caller)
    }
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
    private var generation: UInt64 = 0

    /// Passes the inputs of a turn on to `watchers`.
    mutating func pass(_ inputs: [WatchInput], to watchers: inout Watchers, _ keyspace: borrowing Keyspace, into news: inout [WatchNews]) {
        var doubtful: [WatchID] = []
        for input in inputs {
            watchers.take(input)
            if case .end(let id) = input { watches[id] = nil }
            guard case .begin(let id, let request, _, let caller, _) = input else { continue }
            watches[id] = (request.keys, caller)
            doubtful.append(id)
        }
        if generation != keyspace.authGeneration { (generation, doubtful) = (keyspace.authGeneration, watches.keys.sorted()) }
        for id in doubtful {
            guard let watch = watches[id], let refusal = keyspace.refusal(of: .read(watch.keys), to: watch.caller) else { continue }
            watches[id] = nil
            watchers.take(.end(id))
            news.append(WatchNews(watchers: [id], revision: 0, ending: .forbidden(refusal)))
        }
    }

    /// Forgets the watches that this news ends.
    mutating func note(_ news: [WatchNews]) {
        for news in news where news.ending != nil {
            for id in news.watchers { watches[id] = nil }
        }
    }
}
