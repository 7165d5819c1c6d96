import Base

/// One pass that moves every small value to a new allocation. It changes nothing that can be read.
///
/// The allocator keeps values of similar size in slabs. Scattered deletions leave these nearly empty, and values of other sizes cannot use
/// them. New allocations fill the oldest slabs first, so moving all values frees the rest.
public struct Repacking {
    /// Larger allocations have pages of their own.
    private static let mostMovedPages = 4
    /// About a millisecond of work.
    private static let stepBytes = 2 << 20
    private static let bytesPerKey = 512

    /// The last key that was passed.
    private(set) var after: Bytes?
    /// Kept until the end of a step, or each move would get the place that the one before has left.
    private var vacated: [Bytes] = []
    private var budget = 0
    /// The allocator's, which may be larger than the kernel's.
    public var pageBytes = 4 << 10

    public init() {}

    /// Returns true at the end of the pass.
    fileprivate mutating func step(in map: inout OrderedMap) -> Bool {
        budget = Self.stepBytes
        defer { vacated = [] }
        return map.repack(&self)
    }

    /// Returns false when the step's budget is used up. What a frozen version shares is passed over: moving it would keep two copies.
    mutating func move(under node: inout Node, after key: Bytes?) -> Bool {
        guard isKnownUniquelyReferenced(&node) else { return true }
        guard node.isLeaf else {
            let first = key.map { node.child(for: $0) } ?? 0
            return (first..<node.count).allSatisfy { move(under: &node.children[$0], after: $0 == first ? key : nil) }
        }
        let (place, isFound) = key.map { node.locate($0) } ?? (0, false)
        for at in (isFound ? place + 1 : place)..<node.count {
            if node.records.holdings[at].cell.count <= Self.mostMovedPages * pageBytes, let old = node.records.move(at: at) {
                budget -= old.count
                vacated.append(old)
            }
            budget -= Self.bytesPerKey
            guard budget > 0 else {
                after = node.withKey(at) { Bytes(copying: $0) }
                return false
            }
        }
        return true
    }
}

extension Keyspace {
    /// One step of a pass. Returns true at its end.
    public mutating func repack(_ pass: inout Repacking) -> Bool { pass.step(in: &contents.map) }
}
