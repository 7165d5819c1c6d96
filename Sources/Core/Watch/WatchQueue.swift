import Admission

/// A `FairQueue` of watches, which can also be removed by their ids.
struct WatchQueue: Sendable {
    private var queue = FairQueue<WatchID>()
    private var handles: [WatchID: FairQueue<WatchID>.Handle] = [:]

    var count: Int { queue.count }
    var isEmpty: Bool { queue.isEmpty }

    /// A watch that is waiting already keeps its place.
    mutating func append(_ id: WatchID, of client: Flow) {
        if handles[id] == nil { handles[id] = queue.append(id, for: client) }
    }

    mutating func popFirst() -> WatchID? {
        guard let first = queue.popFirst() else { return nil }
        forget(first)
        return first
    }

    mutating func remove(_ id: WatchID) {
        guard !isEmpty, let handle = handles[id] else { return }
        queue.remove(handle)
        forget(id)
    }

    private mutating func forget(_ id: WatchID) {
        handles[id] = nil
        if isEmpty, handles.capacity > 1_024 { handles = [:] }
    }
}
