import Base
import HeapModule

/// Watchers that are ahead of their group's cursor, by the revision at which they will join it.
struct PendingWatchers: Sendable {
    private struct Entry: Sendable, Comparable {
        let revision: UInt64
        let id: WatchID

        static func < (a: Entry, b: Entry) -> Bool { (a.revision, a.id) < (b.revision, b.id) }
    }

    private var revisions: [WatchID: UInt64] = [:]
    /// Includes watchers that have left. Invariant: the minimum has not.
    private var order = Heap<Entry>()

    var isEmpty: Bool { order.isEmpty }
    var firstRevision: UInt64 { order.min?.revision ?? .max }

    mutating func insert(_ id: WatchID, after revision: UInt64) {
        revisions[id] = revision
        order.insert(Entry(revision: revision, id: id))
    }

    mutating func popFirst() -> WatchID? {
        guard let id = order.min?.id else { return nil }
        remove(id)
        return id
    }

    mutating func remove(_ id: WatchID) {
        revisions[id] = nil
        if revisions.isEmpty { self = PendingWatchers() }
        if order.count > 2 * revisions.count + 16 {
            var seen = Set<WatchID>()
            order = Heap(order.unordered.filter { revisions[$0.id] == $0.revision && seen.insert($0.id).inserted })
        }
        while let first = order.min, revisions[first.id] != first.revision { order.removeMin() }
    }
}
