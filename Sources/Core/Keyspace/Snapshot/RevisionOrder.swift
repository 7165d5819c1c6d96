import Base

/// The records of a map, ordered by the revision that last changed them and then by key.
///
/// Sorting all records at once would take 16 bytes for each. Instead, a sample divides them into batches of similar size, and each
/// batch is collected with one pass over the leaves.
struct RevisionOrder: Sequence, IteratorProtocol {
    private struct Place: Comparable {
        var revision: UInt64
        var leaf: UInt32 = 0
        var slot: UInt32 = 0

        static func < (a: Self, b: Self) -> Bool { (a.revision, a.leaf, a.slot) < (b.revision, b.leaf, b.slot) }
    }

    private static let samplesPerBatch = 256
    /// Larger maps get larger batches, so that the time stays linear.
    private static let mostBatches = 40

    private(set) var leaves: [Node] = []
    /// The start of each remaining batch, then the end of the last.
    private var bounds: ArraySlice<Place>
    private var batch: [Place] = []
    private var position = 0

    init(_ map: OrderedMap, batchSize: Int) {
        let size = Swift.max(batchSize, map.count / Self.mostBatches)
        let gap = Swift.max(1, size / Self.samplesPerBatch)
        // Regular gaps could coincide with a pattern in the keys.
        var generator = SplitMix64(seed: 1)
        var (walk, samples, slot) = (LeafWalk(map), [Place](), 0)
        while let leaf = walk.leaf {
            while slot < leaf.count {
                samples.append(Place(revision: leaf.records.holdings[slot].modified, leaf: UInt32(leaves.count), slot: UInt32(slot)))
                slot += 1 + Int(generator.next(below: UInt64(2 * gap - 1)))
            }
            slot -= leaf.count
            leaves.append(leaf)
            walk.pass(upTo: leaf.count)
        }
        samples.sort()
        bounds = [Place(revision: 0)]
        for index in stride(from: size / gap, to: samples.count, by: size / gap) { bounds.append(samples[index]) }
        bounds.append(Place(revision: .max))
    }

    mutating func next() -> KeyEntry? {
        while position == batch.count {
            guard let start = bounds.popFirst(), let end = bounds.first else { return nil }
            collect(start..<end)
        }
        let place = batch[position]
        position += 1
        return KeyEntry(leaves[Int(place.leaf)].records[Int(place.slot)])
    }

    private mutating func collect(_ range: Range<Place>) {
        batch.removeAll(keepingCapacity: true)
        let (lowest, span) = (range.lowerBound.revision, range.upperBound.revision - range.lowerBound.revision)
        for number in leaves.indices {
            let holdings = leaves[number].records.holdings
            for slot in holdings.indices where holdings[slot].modified &- lowest <= span {
                let place = Place(revision: holdings[slot].modified, leaf: UInt32(number), slot: UInt32(slot))
                if range.contains(place) { batch.append(place) }
            }
        }
        batch.sort()
        position = 0
    }
}
