import DequeModule

/// A queue in which lanes take turns: a lane with very many elements mostly waits for itself.
public struct RoundRobin<Lane: Hashable, Element> {
    private var turns = Deque<Lane>()
    /// Invariant: has an element for each of `turns`, and no other lane.
    private var waiting: [Lane: Deque<Element>] = [:]

    public init() {}

    public var isEmpty: Bool { turns.isEmpty }
    /// How many lanes have elements.
    public var laneCount: Int { turns.count }

    public mutating func append(_ element: Element, to lane: Lane) {
        if waiting[lane] == nil { turns.append(lane) }
        waiting[lane, default: []].append(element)
    }

    public mutating func popFirst() -> Element? {
        guard let lane = turns.popFirst(), let first = waiting[lane]?.popFirst() else { return nil }
        if waiting[lane]?.isEmpty == true { waiting[lane] = nil } else { turns.append(lane) }
        return first
    }

    /// Removes and returns the elements of one lane that meet `condition`.
    public mutating func remove(from lane: Lane, where condition: (Element) -> Bool) -> [Element] {
        var removed: [Element] = []
        waiting[lane]?.removeAll { element in
            guard condition(element) else { return false }
            removed.append(element)
            return true
        }
        if waiting[lane]?.isEmpty == true {
            waiting[lane] = nil
            turns.removeAll { $0 == lane }
        }
        return removed
    }
}

extension RoundRobin: Sendable where Lane: Sendable, Element: Sendable {}
