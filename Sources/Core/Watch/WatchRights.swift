import Admission
import Base
import Keyspace

/// Ends watches whose callers may not read their keys, or no longer: before anything is told that was applied after the right was taken
/// away.
///
/// A watch is judged when it has news, so a change of users costs no work for each watch at once. A sweep judges the quiet ones a few
/// seconds later. When a turn has no time to judge a watch, only that watch waits.
struct WatchRights: Sendable {
    /// Counts the changes of users. A watcher is allowed if its `allowedIn` has this value.
    private var epoch: UInt32 = 1
    private var generation: UInt64 = 0
    private var sweep = WatcherSweep()
    /// Watches that wait for their verdict. Users take turns.
    private var waiting = WatchQueue()
    /// The news of those watches. They are held, so `Watchers` finds no more news for them meanwhile.
    private var held: [WatchID: [WatchNews]] = [:]

    private let limits: WatchLimits
    /// Bytes of changes that are encoded and sent in the time of one lookup.
    private static let bytesPerWork = 64

    init(_ limits: WatchLimits) { self.limits = limits }

    var hasMore: Bool { !waiting.isEmpty || sweep.isRunning }
    var deadline: Instant { sweep.deadline }

    /// Passes the inputs of a turn on to `watchers`.
    mutating func pass(_ inputs: [WatchInput], to watchers: inout Watchers, now: Instant) {
        for input in inputs {
            switch input {
            case .begin(let id, _, _, _), .end(let id):
                if !waiting.isEmpty { held[id] = nil }
                waiting.remove(id)
            case .pause(let id, _): if held[id] != nil { held[id] = [] }
            case .busy, .ready, .resume, .progress: break
            }
            watchers.take(input, now: now)
        }
    }

    /// Takes forbidden watches out of a turn's news, and ends them. Holds back the news that `work` is not enough to judge, and spends
    /// as much again on the watches that wait.
    mutating func screen(_ news: inout [WatchNews], of watchers: inout Watchers, _ keyspace: borrowing Keyspace, now: Instant, work: Int) {
        if exchange(&generation, with: keyspace.authGeneration) != generation {
            epoch = epoch == .max ? 1 : epoch + 1
            if watchers.table.count > 0 { sweep.schedule(by: now + limits.progressInterval) }
        }
        var left = work
        if news.contains(where: { needsScreening($0, watchers.table) }) {
            news = news.flatMap { screen($0, of: &watchers, keyspace, work: &left) }
        }
        for id in sweep.nextSlice(of: watchers.table, now: now) {
            if watchers.table[id].allowedIn != epoch, watchers.table[id].place != .ended { awaitVerdict(id, watchers.table, keyspace) }
        }
        left = work
        while left > 0, let id = waiting.popFirst() {
            let waited = held.removeValue(forKey: id) ?? []
            for news in waited { left -= workToTell(news) }
            news += judge(id, of: &watchers, keyspace, work: &left).map { [$0] } ?? waited
            watchers.release(id, .unjudged)
        }
    }

    private func needsScreening(_ news: WatchNews, _ table: WatcherTable) -> Bool {
        news.watchers.contains { table[$0].allowedIn != epoch }
    }

    /// Returns `news` for its allowed watches, and an ending for each forbidden one. Holds it for the others.
    private mutating func screen(_ news: WatchNews, of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: inout Int)
        -> [WatchNews]
    {
        // This answer speaks for all watches of a stream, and the news of one may just have been held.
        if news.isCommon, watchers.table.hasUnsynced(in: watchers.table[news.watchers[0]].stream) {
            watchers.ask(forProgressOf: news.watchers[0], through: news.revision)
            return []
        }
        var endings: [WatchNews] = []
        for id in news.watchers where watchers.table[id].allowedIn != epoch && !watchers.table[id].holds.contains(.forbidden) {
            if work > 0, held[id] == nil {
                if let ending = judge(id, of: &watchers, keyspace, work: &work) { endings.append(ending) }
            } else if news.isCommon {
                let watcher = watchers.table[id]
                if keyspace.grants(.read(watcher.request.keys), to: watcher.caller, within: limits.simpleLookups) {
                    watchers.table[id].allowedIn = epoch
                }
            } else {
                held[id, default: []].append(news.told(to: [id]))
                watchers.hold(id, .unjudged)
                awaitVerdict(id, watchers.table, keyspace)
            }
        }
        let rest = news.watchers.filter { watchers.table[$0].allowedIn == epoch }
        return rest.isEmpty ? endings : [news.told(to: rest)] + endings
    }

    private mutating func awaitVerdict(_ id: WatchID, _ table: WatcherTable, _ keyspace: borrowing Keyspace) {
        waiting.append(id, of: Flow.member.of(user: keyspace.auth.userID(of: table[id].caller)))
    }

    /// Returns the news that ends the watch, when it is forbidden.
    private mutating func judge(_ id: WatchID, of watchers: inout Watchers, _ keyspace: borrowing Keyspace, work: inout Int) -> WatchNews? {
        let keys = watchers.table[id].request.keys
        var lookups = Lookups()
        defer { work -= lookups.work }
        waiting.remove(id)
        guard let refusal = keyspace.refusal(to: watchers.table[id].caller, lookups: &lookups, unless: { $0(.read(keys)) }) else {
            watchers.table[id].allowedIn = epoch
            return nil
        }
        watchers.finish(id)
        watchers.table[id].holds.insert(.forbidden)
        return WatchNews(watchers: [id], revision: 0, ending: .forbidden(refusal))
    }

    /// Held news is encoded for each watch. A turn's work covers as many messages as the outbox sends in a turn.
    private func workToTell(_ news: WatchNews) -> Int {
        limits.workPerTurn / limits.messagesPerTurn + news.changeBytes / Self.bytesPerWork
    }
}
