/// A queue in which tenants take turns, and so do the connections of a tenant: a client that asks for much mostly waits for itself.
///
/// This is deficit round robin (Shreedhar and Varghese, 1995), with costs paid afterwards. A turn lasts until its items have cost
/// `quantum`. Cost beyond that is debt, which skips later turns. A flow without items has neither credit nor debt.
public struct FairQueue<Item> {
    /// Names an item for as long as it waits.
    public struct Handle: Hashable, Sendable {
        @usableFromInline let node: Int
        @usableFromInline let serial: UInt64

        @inlinable init(node: Int, serial: UInt64) { (self.node, self.serial) = (node, serial) }
    }

    @usableFromInline var order: FairOrder
    /// Indexed by the nodes of `order`.
    @usableFromInline var items: [Item?] = []

    @inlinable public init(quantum: Int = 1) { order = FairOrder(quantum: quantum) }

    @inlinable public var count: Int { order.count }
    @inlinable public var isEmpty: Bool { order.count == 0 }
    public func count(of flow: Flow) -> Int { order.count(of: flow) }
    public func count(ofTenant tenant: UInt64) -> Int { order.count(ofTenant: tenant) }

    /// The item whose turn it is.
    @inlinable public var first: Item? { isEmpty ? nil : items[order.first] }

    @discardableResult
    @inlinable public mutating func append(_ item: Item, for flow: Flow) -> Handle { store(item, at: order.add(to: flow, atFront: false)) }

    /// Puts an item before the others of its flow. A tenant or connection that had no items gets the next turn.
    @discardableResult
    @inlinable public mutating func prepend(_ item: Item, for flow: Flow) -> Handle { store(item, at: order.add(to: flow, atFront: true)) }

    /// If the cost is known only afterwards, pass 0 and call `charge`.
    @inlinable public mutating func popFirst(cost: Int = 1) -> Item? { isEmpty ? nil : take(order.first, cost: cost) }

    public mutating func charge(_ cost: Int, to flow: Flow) { order.charge(cost, to: flow) }

    /// Returns nil if the item has left already.
    @discardableResult
    @inlinable public mutating func remove(_ handle: Handle) -> Item? {
        order.holds(handle.node, serial: handle.serial) ? take(handle.node, cost: 0) : nil
    }

    /// Removes items of one flow, or of all flows. Returns each flow's items in order.
    @discardableResult
    @inlinable public mutating func removeAll(of flow: Flow? = nil, where isRemoved: (Item) -> Bool = { _ in true }) -> [Item] {
        order.items(of: flow).compactMap { items[$0].map(isRemoved) == true ? take($0, cost: 0) : nil }
    }

    @inlinable mutating func store(_ item: Item, at node: Int) -> Handle {
        while items.count <= node { items.append(nil) }
        items[node] = item
        return Handle(node: node, serial: order.lastSerial)
    }

    @inlinable mutating func take(_ node: Int, cost: Int) -> Item? {
        let item = items[node].take()
        order.remove(node, cost: cost)
        // An idle queue keeps no memory from a burst.
        if isEmpty, items.count > 1_024 {
            items = []
            order.releaseMemory()
        }
        return item
    }
}

extension FairQueue: Sendable where Item: Sendable {}
