import Base
import Keyspace

/// Ends watches whose callers may not read their keys, or no longer: before anything is told that was applied after the right was taken
/// away.
///
/// A watch is judged when it has news, so a change of users costs no work for each watch at once. A quiet watch has news of its progress
/// every ten seconds.
struct WatchRights: Sendable {
    private var watches: [WatchID: (keys: KeyRange, caller: Caller)] = [:]
    /// The watches that are allowed as of `generation`, or later.
    private var allowed: Set<WatchID> = []
    private var generation: UInt64 = 0
    /// News that waits until all its watches are judged, and the watches that have ended meanwhile.
    private var held: [WatchNews] = []
    private var gone: Set<WatchID> = []

    /// No later news may be passed to `screen` while this holds.
    var holdsNews: Bool { !held.isEmpty }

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

    /// Takes forbidden watches out of a turn's news, and ends them. If that takes more than `work`, a later call gives the news back.
    mutating func screen(_ news: inout [WatchNews], of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: Int) {
        if !holdsNews {
            guard !news.isEmpty else { return }
            // Not for held news, which is older than any verdict about it: to judge again after each change of users might never end.
            if generation != keyspace.authGeneration { (generation, allowed) = (keyspace.authGeneration, []) }
            swap(&held, &news)
        }
        let isJudged = allowed.count == watches.count || judgeHeld(of: &watchers, keyspace, work: work, endings: &news)
        // An answer about the progress of a whole stream must not wait: the stream may begin another watch meanwhile.
        if !isJudged { held.removeAll(where: \.isCommon) }
        if !gone.isEmpty {
            for place in held.indices { held[place].watchers.removeAll { gone.contains($0) } }
            held.removeAll { $0.watchers.isEmpty }
            gone = []
        }
        guard isJudged else { return }
        held += news
        news = []
        swap(&held, &news)
        for news in news where news.ending != nil { for id in news.watchers { forget(id) } }
    }

    /// False when `work` was not enough.
    private mutating func judgeHeld(of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: Int, endings: inout [WatchNews])
        -> Bool
    {
        var left = work
        for id in held.flatMap(\.watchers) where !allowed.contains(id) && !gone.contains(id) {
            guard let watch = watches[id] else { continue }
            guard left > 0 else { return false }
            var lookups = Lookups()
            if let refusal = keyspace.refusal(to: watch.caller, lookups: &lookups, unless: { $0(.read(watch.keys)) }) {
                forget(id)
                watchers.take(.end(id))
                endings.append(WatchNews(watchers: [id], revision: 0, ending: .forbidden(refusal)))
            } else {
                allowed.insert(id)
            }
            left -= lookups.work
        }
        return true
    }

    private mutating func forget(_ id: WatchID) {
        watches[id] = nil
        allowed.remove(id)
        if holdsNews { gone.insert(id) }
    }
}
