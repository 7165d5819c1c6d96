import Admission
import Base
import Keyspace

/// Ends watches whose callers may not read their keys, or no longer: before anything is told that was applied after the right was taken
/// away.
///
/// A watch is judged when it has news, so a change of users costs no work for each watch at once. A quiet watch has news of its progress
/// every ten seconds. When a turn has no time to judge a watch, only that watch waits.
struct WatchRights: Sendable {
    private struct Watch: Sendable, Identifiable {
        let id: WatchID
        let keys: KeyRange
        let caller: Caller

        func user(in keyspace: borrowing Keyspace) -> Flow { Flow.member.of(user: keyspace.auth.userID(of: caller)) }
    }

    private var watches: [WatchID: Watch] = [:]
    /// The watches that are allowed as of `generation`.
    private var allowed: Set<WatchID> = []
    private var generation: UInt64 = 0
    /// Watches whose news waits for their verdict. Users take turns.
    private var waiting = WatchQueue<Watch>()
    /// The news of those watches. They are marked busy, so `Watchers` finds no more news for them meanwhile.
    private var held: [WatchID: [WatchNews]] = [:]

    private let limits: WatchLimits
    /// Bytes of changes that are encoded and sent in the time of one lookup.
    private static let bytesPerWork = 64

    init(_ limits: WatchLimits) { self.limits = limits }

    var holdsNews: Bool { !held.isEmpty }

    /// Passes the inputs of a turn on to `watchers`.
    mutating func pass(_ inputs: [WatchInput], to watchers: inout Watchers) {
        for input in inputs {
            switch input {
            case .ready(let id) where held[id] != nil: continue
            case .end(let id): forget(id)
            case .begin(let id, let request, _, let caller, _):
                forget(id)
                watches[id] = Watch(id: id, keys: request.keys, caller: caller)
            default: break
            }
            watchers.take(input)
        }
    }

    /// Takes forbidden watches out of a turn's news, and ends them. Holds back the news that `work` is not enough to judge, and spends
    /// as much again on held news.
    mutating func screen(_ news: inout [WatchNews], of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: Int) {
        guard !news.isEmpty || holdsNews else { return }
        if generation != keyspace.authGeneration { (generation, allowed) = (keyspace.authGeneration, []) }
        if allowed.count < watches.count {
            var left = work
            news = news.flatMap { screen($0, of: &watchers, keyspace, work: &left) }
            left = work
            while left > 0, let watch = waiting.popFirst() {
                let waited = held.removeValue(forKey: watch.id) ?? []
                for news in waited { left -= workToTell(news) }
                news += judge(watch, of: &watchers, keyspace, work: &left).map { [$0] } ?? waited
                // A listener that is still busy says so again when it hears this news.
                watchers.take(.ready(watch.id))
            }
        }
        for news in news where news.ending != nil { for id in news.watchers { forget(id) } }
    }

    /// Returns `news` for its allowed watches, and an ending for each forbidden one. Holds it for the others.
    private mutating func screen(_ news: WatchNews, of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: inout Int)
        -> [WatchNews]
    {
        // This answer speaks for all watches of a stream. As in etcd, there is none while one of them may be behind.
        if news.isCommon, let watch = watches[news.watchers[0]], waiting.hasElement(of: watch.user(in: keyspace)) {
            return []
        }
        var endings: [WatchNews] = []
        for id in news.watchers where !allowed.contains(id) {
            guard let watch = watches[id] else { continue }
            if work > 0, held[id] == nil {
                if let ending = judge(watch, of: &watchers, keyspace, work: &work) { endings.append(ending) }
            } else if news.isCommon {
                if keyspace.grants(.read(watch.keys), to: watch.caller, within: limits.simpleLookups) { allowed.insert(id) }
            } else {
                if held[id] == nil { waiting.append(watch, of: watch.user(in: keyspace)) }
                held[id, default: []].append(news.told(to: [id]))
                watchers.take(.busy(id))
            }
        }
        let rest = news.watchers.filter(allowed.contains)
        return rest.isEmpty ? endings : [news.told(to: rest)] + endings
    }

    /// Returns the news that ends the watch, when it is forbidden.
    private mutating func judge(_ watch: Watch, of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: inout Int) -> WatchNews?
    {
        var lookups = Lookups()
        defer { work -= lookups.work }
        guard let refusal = keyspace.refusal(to: watch.caller, lookups: &lookups, unless: { $0(.read(watch.keys)) }) else {
            allowed.insert(watch.id)
            return nil
        }
        forget(watch.id)
        watchers.take(.end(watch.id))
        return WatchNews(watchers: [watch.id], revision: 0, ending: .forbidden(refusal))
    }

    /// Held news is encoded for each watch. A turn's work covers as many messages as the outbox sends in a turn.
    private func workToTell(_ news: WatchNews) -> Int {
        limits.workPerTurn / limits.messagesPerTurn + news.changeBytes / Self.bytesPerWork
    }

    private mutating func forget(_ id: WatchID) {
        watches[id] = nil
        allowed.remove(id)
        if held.removeValue(forKey: id) != nil { _ = waiting.remove(id) }
    }
}

extension WatchNews {
    fileprivate func told(to watchers: [WatchID]) -> WatchNews {
        var news = self
        news.watchers = watchers
        return news
    }
}
