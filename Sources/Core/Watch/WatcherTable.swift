import Base
import Keyspace

/// Watchers by id. The table is paged, so that it grows without a pause and frees its memory as watchers leave.
struct WatcherTable: Sendable {
    private struct Page: Sendable {
        var watchers: [Watcher] = []
        var used: UInt64 = 0
    }

    private static let pageSize = UInt64.bitWidth

    private var pages: [Page] = []
    /// How many watchers of each stream are not synced. Invariant: no value is zero.
    private var unsyncedByStream: [UInt64: Int] = [:]
    /// Without those that have ended.
    private(set) var count = 0
    private(set) var syncedCount = 0
    var questions = ProgressQuestions()

    var pageCount: Int { pages.count }

    func contains(_ id: WatchID) -> Bool {
        let (page, slot) = Self.position(of: id)
        return page < pages.count && pages[page].used & 1 << slot != 0 && pages[page].watchers[slot].id == id
    }

    /// The table must contain the watcher.
    subscript(id: WatchID) -> Watcher {
        _read {
            let (page, slot) = Self.position(of: id)
            yield pages[page].watchers[slot]
        }
        _modify {
            let (page, slot) = Self.position(of: id)
            yield &pages[page].watchers[slot]
        }
    }

    func ids(inPage page: Int) -> [WatchID] {
        pages[page].watchers.indices.filter { pages[page].used & 1 << $0 != 0 }.map { pages[page].watchers[$0].id }
    }

    func hasUnsynced(in stream: UInt64) -> Bool { unsyncedByStream[stream] != nil }

    /// The watcher starts out as `held`.
    mutating func insert(_ watcher: Watcher) {
        let (page, slot) = Self.position(of: watcher.id)
        while pages.count <= page { pages.append(Page()) }
        if pages[page].watchers.isEmpty { pages[page].watchers = Array(repeating: Self.vacant, count: Self.pageSize) }
        precondition(pages[page].used & 1 << slot == 0, "two watches have the same slot")
        pages[page].watchers[slot] = watcher
        pages[page].used |= 1 << slot
        count += 1
        countUnsynced(1, in: watcher.stream)
    }

    mutating func remove(_ id: WatchID) {
        move(id, to: .ended)
        countUnsynced(-1, in: self[id].stream)
        let (page, slot) = Self.position(of: id)
        pages[page].watchers[slot] = Self.vacant
        pages[page].used &= ~(1 << slot)
        // The first page stays, for a member whose only watch comes and goes.
        if pages[page].used == 0, page > 0 { pages[page].watchers = [] }
    }

    mutating func move(_ id: WatchID, to place: Watcher.Place) {
        let old = exchange(&self[id].place, with: place)
        if (old == .ended) != (place == .ended) { count += old == .ended ? 1 : -1 }
        guard (old == .synced) != (place == .synced) else { return }
        syncedCount += old == .synced ? -1 : 1
        countUnsynced(old == .synced ? 1 : -1, in: self[id].stream)
    }

    private mutating func countUnsynced(_ more: Int, in stream: UInt64) {
        guard stream != 0 else { return }
        let total = unsyncedByStream[stream, default: 0] + more
        unsyncedByStream[stream] = total == 0 ? nil : total
        if total == 0 { questions.wake(stream) }
    }

    private static var vacant: Watcher { Watcher(WatchID(0), WatchRequest(.key(Bytes())), after: 0, WatchOptions()) }

    private static func position(of id: WatchID) -> (page: Int, slot: Int) {
        let (page, slot) = Int(UInt32(truncatingIfNeeded: id.rawValue)).quotientAndRemainder(dividingBy: pageSize)
        return (page, slot)
    }
}
