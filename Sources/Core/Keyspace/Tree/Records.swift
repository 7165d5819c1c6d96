import Base

/// The records of a leaf. Most keys are written once, and all of their lineage is the revision that did it. As long as that holds for every
/// key of the leaf it keeps no lineages: they would take as much as all else that stands in it.
struct Records: RandomAccessCollection, Sendable {
    private(set) var holdings: [Holding] = []
    /// One for each holding, or none at all.
    private(set) var lineages: [Lineage] = []

    init() {}

    private init(holdings: [Holding], lineages: [Lineage]) {
        self.holdings = holdings
        self.lineages = lineages
    }

    var startIndex: Int { 0 }
    var endIndex: Int { holdings.count }
    var capacity: Int { holdings.capacity }

    subscript(at: Int) -> Record {
        get { Record(holdings[at], lineage(at)) }
        set {
            keep(newValue.lineage, modified: newValue.modified, at)
            holdings[at] = newValue.holding
        }
    }

    func cellBytes(in places: Range<Int>) -> Int {
        holdings.withUnsafeBufferPointer { holdings in places.reduce(0) { $0 + holdings[$1].cell.count } }
    }

    func lineage(_ at: Int) -> Lineage { lineages.isEmpty ? .new(holdings[at].modified) : lineages[at] }

    private mutating func keep(_ lineage: Lineage, modified: UInt64, _ at: Int) {
        if lineages.isEmpty {
            guard lineage != .new(modified) else { return }
            lineages.reserveCapacity(holdings.capacity)
            for holding in holdings { lineages.append(.new(holding.modified)) }
        }
        lineages[at] = lineage
    }

    /// Puts data in the place of a value.
    @inline(__always)
    mutating func set(_ data: UnsafeRawBufferPointer, at: Int, revision: UInt64, _ lineage: Lineage) {
        keep(lineage, modified: revision, at)
        holdings.withUnsafeMutableBufferPointer { $0[at].set(data, revision: revision) }
    }

    mutating func insert(_ record: Record, at: Int) {
        holdings.reserve(Node.growth)
        holdings.insert(record.holding, at: at)
        if lineages.isEmpty { return keep(record.lineage, modified: record.modified, at) }
        lineages.reserve(Node.growth)
        lineages.insert(record.lineage, at: at)
    }

    /// See `Holding.move`.
    mutating func move(at: Int) -> Bytes? { holdings[at].move() }

    mutating func append(_ record: Record) { insert(record, at: count) }

    mutating func reserveCapacity(_ count: Int) { holdings.reserveCapacity(count) }

    mutating func remove(at: Int) -> Record {
        let lineage = lineage(at)
        if !lineages.isEmpty { lineages.remove(at: at) }
        return Record(holdings.remove(at: at), lineage)
    }

    /// As `Array.cut`.
    mutating func cut(at middle: Int, leftSpare: Int, rightSpare: Int) -> Records {
        Records(
            holdings: holdings.cut(at: middle, leftSpare: leftSpare, rightSpare: rightSpare),
            lineages: lineages.isEmpty ? [] : lineages.cut(at: middle, leftSpare: leftSpare, rightSpare: rightSpare))
    }
}

extension Array {
    /// Makes room for `more` elements when there is none for one.
    mutating func reserve(_ more: Int) {
        if count == capacity { reserveCapacity(count + more) }
    }

    /// Cuts off what stands from `middle` on. Both parts get room of their own size; elements are moved, not
    /// copied: counting references to each would cost a cache miss each.
    mutating func cut(at middle: Int, leftSpare: Int, rightSpare: Int) -> [Element] {
        var backwards: [Element] = []
        backwards.reserveCapacity(count)
        while let element = popLast() { backwards.append(element) }
        self = []
        reserveCapacity(middle + leftSpare)
        while count < middle { append(backwards.removeLast()) }
        var right: [Element] = []
        right.reserveCapacity(backwards.count + rightSpare)
        while let element = backwards.popLast() { right.append(element) }
        return right
    }
}
