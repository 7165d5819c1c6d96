/// A queue that anybody may leave from the middle, in amortised O(1).
public struct Line<Element: Identifiable & Sendable>: Sendable where Element.ID: Sendable {
    @usableFromInline var present: [Element.ID: (ticket: Int, element: Element)] = [:]
    /// With those who have left: their tickets are void. Invariant: the first is valid.
    @usableFromInline var order = ArraySlice<(ticket: Int, id: Element.ID)>()
    @usableFromInline var tickets = 0

    @inlinable public init() {}

    @inlinable public var count: Int { present.count }
    @inlinable public var isEmpty: Bool { present.isEmpty }
    /// In order.
    @inlinable public var all: [Element] { order.filter(isValid).compactMap { present[$0.id]?.element } }

    @inlinable public var first: Element? { order.first.flatMap { present[$0.id]?.element } }

    @inlinable public func contains(_ id: Element.ID) -> Bool { present[id] != nil }

    @inlinable public mutating func append(_ element: Element) {
        tickets += 1
        present[element.id] = (tickets, element)
        order.append((tickets, element.id))
        dropVoidTickets()
    }

    @inlinable public mutating func popFirst() -> Element? {
        guard let id = order.first?.id else { return nil }
        return remove(id)
    }

    @inlinable public mutating func remove(_ id: Element.ID) -> Element? {
        if order.count > 2 * present.count + 16 { order = ArraySlice(order.lazy.filter(isValid)) }
        defer { dropVoidTickets() }
        return present.removeValue(forKey: id)?.element
    }

    @inlinable mutating func dropVoidTickets() { while let first = order.first, !isValid(first) { order.removeFirst() } }

    @inlinable func isValid(_ place: (ticket: Int, id: Element.ID)) -> Bool { present[place.id]?.ticket == place.ticket }
}
