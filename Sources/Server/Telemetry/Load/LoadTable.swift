import Base
import Keyspace
import Wire

/// A client, prefix or method. Tables compare only the id, so that counting a request touches no string.
public struct LoadName: Sendable {
    /// Longer names are cut.
    static let mostBytes = 128
    /// Clients cannot choose names that collide.
    private static let seed = UInt64.random(in: .min ... .max)

    private(set) var id: UInt64 = 0
    private(set) var text = Bytes()

    init() {}

    public init(_ text: Bytes) { self = text.withUnsafeBytes { LoadName(UnsafeRawBufferPointer(rebasing: $0.prefix(Self.mostBytes))) } }

    init(_ text: UnsafeRawBufferPointer) { (id, self.text) = (Self.id(of: text), Bytes(copying: text)) }

    static func id(of text: UnsafeRawBufferPointer) -> UInt64 {
        var id = seed
        id.fold(text)
        return id
    }
}

/// Counts by name in fixed memory. When it is full, it keeps the half with the highest `LoadCounts.weight`. A count is never too high.
struct LoadTable {
    static let capacity = 256

    /// Where the counts of a dropped row go, if anywhere.
    private let parent: (Bytes) -> Bytes?
    private var names: [LoadName] = []
    private var counts: [LoadCounts] = []
    /// Open addressing by id. A row of -1 marks a free slot.
    private var slots = [(id: UInt64, row: Int)](repeating: (0, -1), count: 2 * capacity)

    init(parent: @escaping (Bytes) -> Bytes? = { _ in nil }) { self.parent = parent }

    var rows: [LoadReport.Row] { zip(names, counts).map { LoadReport.Row(name: $0.text, counts: $1) } }

    @inline(__always)
    mutating func add(_ more: LoadCounts, to id: UInt64, named name: @autoclosure () -> LoadName) {
        let row = slots[slot(of: id)].row
        if row >= 0 { counts[row] += more } else { insert(name(), more) }
    }

    /// Leaves the heaviest rows, and at most half as many parents of the others.
    mutating func prune(to kept: Int) {
        guard names.count > kept else { return }
        let (names, counts) = (names, counts)
        let total = counts.reduce(into: LoadCounts(), +=)
        let weights = counts.map { $0.weight(in: total) }
        removeAll()
        for (rank, row) in weights.indices.sorted(by: { weights[$0] > weights[$1] }).enumerated() {
            guard let name = rank < kept ? names[row] : parent(names[row].text).map({ LoadName($0) }) else { continue }
            if self.names.count < kept + kept / 2 || slots[slot(of: name.id)].row >= 0 { add(counts[row], to: name.id, named: name) }
        }
    }

    mutating func removeAll() {
        (names, counts) = ([], [])
        for slot in slots.indices { slots[slot].row = -1 }
    }

    @inline(__always)
    private func slot(of id: UInt64) -> Int {
        var slot = Int(truncatingIfNeeded: id) & (2 * Self.capacity - 1)
        while slots[slot].row >= 0, slots[slot].id != id { slot = (slot + 1) & (2 * Self.capacity - 1) }
        return slot
    }

    private mutating func insert(_ name: LoadName, _ first: LoadCounts) {
        slots[slot(of: name.id)] = (name.id, names.count)
        names.append(name)
        counts.append(first)
        if names.count == Self.capacity { prune(to: Self.capacity / 2) }
    }
}
