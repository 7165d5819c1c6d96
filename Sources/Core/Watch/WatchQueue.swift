import Admission

/// A `FairQueue` of watches, which can also be removed by their ids.
struct WatchQueue<Element: Identifiable<WatchID> & Sendable>: Sendable {
    private var queue = FairQueue<Element>()
    private var handles: [WatchID: FairQueue<Element>.Handle] = [:]

    var count: Int { queue.count }
    var isEmpty: Bool { queue.isEmpty }
    func hasElement(of client: Flow) -> Bool { queue.count(of: client) > 0 }

    /// Replaces an element with the same id.
    mutating func append(_ element: Element, of client: Flow) {
        if let earlier = handles.updateValue(queue.append(element, for: client), forKey: element.id) { queue.remove(earlier) }
    }

    mutating func popFirst() -> Element? {
        guard let first = queue.popFirst() else { return nil }
        handles[first.id] = nil
        return first
    }

    mutating func remove(_ id: WatchID) -> Element? { handles.removeValue(forKey: id).flatMap { queue.remove($0) } }
}
