/// The order of a `FairQueue`: a tree of tenants, connections and items, in which the children of each node form a ring.
@usableFromInline struct FairOrder: Sendable {
    private struct Name: Hashable {
        var parent: Int
        /// A tenant, a connection, or the serial number of an item.
        var key: UInt64
    }

    private struct Node {
        var name = Name(parent: 0, key: 0)
        var previous = 0
        var next = 0
        /// The child whose turn it is. Invariant: its credit is positive.
        var current: Int?
        /// The number of items below this node.
        var count = 0
        var credit = 0
    }

    private static let root = 0
    /// Debt skips at most this many turns, which bounds the search for the next flow with credit.
    private static let mostSkippedTurns = 16

    private let quantum: Int
    private var nodes = [Node()]
    private var free: [Int] = []
    /// The nodes of tenants and connections. Invariant: each has an item below it.
    private var branches: [Name: Int] = [:]
    @usableFromInline private(set) var count = 0
    @usableFromInline private(set) var lastSerial: UInt64 = 0

    @usableFromInline init(quantum: Int) {
        precondition(quantum > 0, "a turn must allow some work")
        self.quantum = quantum
    }

    @usableFromInline var first: Int {
        var node = Self.root
        while let child = nodes[node].current { node = child }
        return node
    }

    func count(ofTenant tenant: UInt64) -> Int { node(ofTenant: tenant).map { nodes[$0].count } ?? 0 }
    func count(of flow: Flow) -> Int { node(of: flow).map { nodes[$0].count } ?? 0 }

    @usableFromInline func holds(_ node: Int, serial: UInt64) -> Bool {
        node < nodes.count && nodes[node].current == nil && nodes[node].name.key == serial
    }

    @usableFromInline func items(of flow: Flow?) -> [Int] {
        guard let flow else { return children(of: Self.root).flatMap(children).flatMap(children) }
        return node(of: flow).map(children) ?? []
    }

    @usableFromInline mutating func add(to flow: Flow, atFront: Bool) -> Int {
        let tenant = enter(Name(parent: Self.root, key: flow.tenant), atFront: atFront)
        let connection = enter(Name(parent: tenant, key: flow.connection), atFront: atFront)
        count += 1
        lastSerial += 1
        return link(Name(parent: connection, key: lastSerial), atFront: atFront)
    }

    @usableFromInline mutating func remove(_ item: Int, cost: Int) {
        let connection = nodes[item].name.parent
        let tenant = nodes[connection].name.parent
        count -= 1
        unlink(item)
        leave(connection, cost: cost)
        leave(tenant, cost: cost)
    }

    mutating func charge(_ cost: Int, to flow: Flow) {
        if let connection = node(of: flow) { charge(cost, to: connection) }
        if let tenant = node(ofTenant: flow.tenant) { charge(cost, to: tenant) }
    }

    @usableFromInline mutating func releaseMemory() { (nodes, free, branches) = ([Node()], [], [:]) }

    private func node(ofTenant tenant: UInt64) -> Int? { branches[Name(parent: Self.root, key: tenant)] }

    private func node(of flow: Flow) -> Int? { node(ofTenant: flow.tenant).flatMap { branches[Name(parent: $0, key: flow.connection)] } }

    private func children(of parent: Int) -> [Int] {
        guard let first = nodes[parent].current else { return [] }
        return Array(sequence(first: first) { nodes[$0].next == first ? nil : nodes[$0].next })
    }

    /// Counts one more item below a tenant or connection.
    private mutating func enter(_ name: Name, atFront: Bool) -> Int {
        let branch = branches[name] ?? link(name, atFront: atFront)
        if nodes[branch].count == 0 { branches[name] = branch }
        nodes[branch].count += 1
        return branch
    }

    private mutating func leave(_ branch: Int, cost: Int) {
        nodes[branch].count -= 1
        guard nodes[branch].count == 0 else { return charge(cost, to: branch) }
        branches[nodes[branch].name] = nil
        unlink(branch)
    }

    private mutating func charge(_ cost: Int, to branch: Int) {
        nodes[branch].credit = max(nodes[branch].credit - cost, -Self.mostSkippedTurns * quantum)
        passTurn(below: nodes[branch].name.parent)
    }

    private mutating func passTurn(below parent: Int) {
        while let child = nodes[parent].current, nodes[child].credit <= 0 {
            nodes[child].credit += quantum
            nodes[parent].current = nodes[child].next
        }
    }

    private mutating func link(_ name: Name, atFront: Bool) -> Int {
        let node = free.popLast() ?? nodes.count
        if node == nodes.count { nodes.append(Node()) }
        let next = nodes[name.parent].current ?? node
        let previous = next == node ? node : nodes[next].previous
        nodes[node] = Node(name: name, previous: previous, next: next, credit: quantum)
        nodes[previous].next = node
        nodes[next].previous = node
        if atFront || next == node { nodes[name.parent].current = node }
        return node
    }

    private mutating func unlink(_ node: Int) {
        let old = exchange(&nodes[node], with: Node())
        free.append(node)
        nodes[old.previous].next = old.next
        nodes[old.next].previous = old.previous
        guard nodes[old.name.parent].current == node else { return }
        nodes[old.name.parent].current = old.next == node ? nil : old.next
        passTurn(below: old.name.parent)
    }
}
