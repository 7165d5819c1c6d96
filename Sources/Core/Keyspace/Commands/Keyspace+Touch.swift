import Base

// In a large store each step down the tree waits for memory, and so does the record at its end: some ten cache
// misses, one after the other. Those of several keys can be waited for together (group prefetching: Chen, Ailamaki,
// Gibbons and Mowry, "Improving Hash Join Performance through Prefetching", ICDE 2004). Swift has no prefetch
// instruction, so the memory is read.
extension Keyspace {
    /// How many entries to touch at a time: their memory fits in a first-level cache, and the processor has no more
    /// misses under way at once anyway.
    public static let touchAhead = 16

    /// Reads the memory that applying `entries` (at most `touchAhead`) will need, a level of the tree at a time, so
    /// that the cache misses overlap. Changes nothing, and a store too small to miss the cache is left alone.
    ///
    /// What it gives back means nothing; it is there so that the reading is not optimised away.
    @discardableResult
    public borrowing func touch(_ entries: ArraySlice<Entry>) -> UInt64 {
        precondition(entries.count <= Self.touchAhead, "more entries than are touched at a time")
        guard contents.map.count >= Self.smallestTouched else { return 0 }
        let root = contents.map.root
        return withUnsafeTemporaryAllocation(of: Path.self, capacity: Self.touchAhead) { paths in
            // Entries and root are held by the caller and by us: what is noted of them stays where it is.
            withExtendedLifetime((entries, root)) {
                var count = 0
                entries.withUnsafeBufferPointer { entries in
                    for at in entries.indices where entries[at].kind == .command {
                        guard let key = PlainSet.key(of: entries[at]) else { continue }
                        paths.initializeElement(at: count, to: Path(key: key, node: Unmanaged.passUnretained(root)))
                        count += 1
                    }
                }
                return Self.touch(UnsafeMutableBufferPointer(rebasing: paths[..<count]), contents.history)
            }
        }
    }

    /// The same for the steps of a transaction.
    @discardableResult
    @inline(never)
    static func touch(_ steps: ArraySlice<Operation>, in map: borrowing OrderedMap, _ history: borrowing History) -> UInt64 {
        guard map.count >= smallestTouched else { return 0 }
        let root = map.root
        return withExtendedLifetime((steps, root)) {
            var paths = steps.compactMap { $0.key?.withUnsafeBytes { Path(key: $0, node: Unmanaged.passUnretained(root)) } }
            return paths.withUnsafeMutableBufferPointer { touch($0, history) }
        }
    }

    /// Fewer steps have too few cache misses to overlap.
    static let fewestTouched = 4

    /// Below this many keys all of it is in the cache anyway.
    private static let smallestTouched = 10_000

    private struct Path {
        let key: UnsafeRawBufferPointer
        var node: Unmanaged<Node>
        /// What is read next: a node's heads, in the end the cell.
        var lines = UnsafeRawBufferPointer(start: nil, count: 0)
        /// Among which of the node's keys `key` belongs, as far as is known.
        var places = 0..<0
        var holding: UnsafePointer<Holding>?
        var lineage: UnsafePointer<Lineage>?
    }

    /// Every loop here reads one thing of all the paths, in few instructions and with no reference counted (which
    /// would wait for the reads before it): as many cache misses are under way at once as there are paths. All leaves
    /// are equally deep, so all paths arrive together.
    private static func touch(_ paths: UnsafeMutableBufferPointer<Path>, _ history: borrowing History) -> UInt64 {
        guard let first = paths.first else { return 0 }
        var level = first.node
        var sum = touchHeads(paths)
        while !level._withUnsafeGuaranteedRef({ $0.isLeaf }) {
            for at in paths.indices {
                let key = paths[at].key
                paths[at].node = paths[at].node._withUnsafeGuaranteedRef { node in
                    node.children.withUnsafeBufferPointer { Unmanaged.passUnretained($0[node.child(for: key)]) }
                }
            }
            level = paths[0].node
            sum &+= touchHeads(paths)
        }
        for at in paths.indices {
            let place = paths[at].places.lowerBound
            (paths[at].holding, paths[at].lineage) = paths[at].node._withUnsafeGuaranteedRef { $0.pointers(at: place) }
        }
        for at in paths.indices {
            // The history does not copy a large value, so only its key is read.
            let keyLength = min(paths[at].key.count, PastChange.mostCopied)
            paths[at].lines =
                paths[at].holding?.pointee.withCell { $0.count > PastChange.mostCopied ? .init(rebasing: $0.prefix(keyLength)) : $0 }
                ?? .init(start: nil, count: 0)
        }
        for at in paths.indices { sum &+= touchLines(paths[at].lines) }
        // A change is tied to the one before it.
        for at in paths.indices { sum &+= paths[at].lineage.map { history.touch($0.pointee.last) } ?? 0 }
        return sum
    }

    @inline(__always)
    private static func touchHeads(_ paths: UnsafeMutableBufferPointer<Path>) -> UInt64 {
        var sum: UInt64 = 0
        for at in paths.indices {
            paths[at].lines = paths[at].node._withUnsafeGuaranteedRef { $0.heads.withUnsafeBytes { $0 } }
        }
        for at in paths.indices { sum &+= touchLines(paths[at].lines) }
        return sum &+ touchTies(paths)
    }

    /// Keys with a long shared prefix, like the pods of one deployment, have equal heads. All paths bisect those in step.
    private static func touchTies(_ paths: UnsafeMutableBufferPointer<Path>) -> UInt64 {
        for at in paths.indices {
            let key = paths[at].key
            paths[at].places = paths[at].node._withUnsafeGuaranteedRef { $0.ties(with: key) }
        }
        var sum: UInt64 = 0
        while paths.contains(where: { $0.places.count > 1 }) {
            for at in paths.indices where paths[at].places.count > 1 {
                let middle = paths[at].places.middle
                paths[at].lines = paths[at].node._withUnsafeGuaranteedRef { $0.uncountedKey(at: middle) }
            }
            for at in paths.indices where paths[at].places.count > 1 {
                sum &+= UInt64(paths[at].lines.first ?? 0) &+ UInt64(paths[at].lines.last ?? 0)
            }
            for at in paths.indices where paths[at].places.count > 1 {
                let (places, side) = (paths[at].places, Bytes.order(paths[at].key, paths[at].lines))
                let low = side < 0 ? places.lowerBound : places.middle + side.signum()
                paths[at].places = low..<(side > 0 ? places.upperBound : places.middle)
            }
        }
        return sum
    }

    /// Reads a byte of each cache line.
    @inline(__always)
    fileprivate static func touchLines(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        var sum: UInt64 = 0
        for at in stride(from: 0, to: bytes.count, by: 64) { sum &+= UInt64(bytes[at]) }
        return sum
    }
}

extension PlainSet {
    /// The key of an entry, where it stands in it: valid as long as the entry's bytes live.
    fileprivate static func key(of entry: Entry) -> UnsafeRawBufferPointer? {
        entry.data.withUnsafeBytes { bytes in
            PlainSet(bytes, version: entry.version).map { UnsafeRawBufferPointer(rebasing: bytes[$0.key]) }
        }
    }
}

extension Node {
    /// The places of the keys whose head is that of `key`.
    @inline(__always)
    fileprivate func ties(with key: UnsafeRawBufferPointer) -> Range<Int> {
        let head = Self.head(key, skip: prefix.count)
        return heads.withUnsafeBufferPointer { heads in
            let low = Self.firstHead(heads, notBefore: head)
            return low..<(heads[low...].firstIndex { $0 != head } ?? heads.count)
        }
    }

    /// Valid until the node changes. Does not read the key's memory.
    @inline(__always)
    fileprivate func uncountedKey(at: Int) -> UnsafeRawBufferPointer {
        if isLeaf { return records.holdings.withUnsafeBufferPointer { $0[at].withKey { $0 } } }
        return separators.withUnsafeBufferPointer { $0[at].withUnsafeBytes { $0 } }
    }

    @inline(__always)
    fileprivate func pointers(at: Int) -> (UnsafePointer<Holding>?, UnsafePointer<Lineage>?) {
        (
            records.holdings.withUnsafeBufferPointer { at < $0.count ? $0.baseAddress.map { $0 + at } : nil },
            records.lineages.withUnsafeBufferPointer { at < $0.count ? $0.baseAddress.map { $0 + at } : nil }
        )
    }
}

extension Node {
    /// Reads the first `bytes` of each record, for whoever is about to use them all, one after the other.
    @discardableResult
    @inline(never)
    func touchRecords(_ bytes: Int) -> UInt64 {
        records.holdings.withUnsafeBufferPointer { holdings in
            guard let start = holdings.baseAddress else { return 0 }
            var sum: UInt64 = 0
            for at in holdings.indices {
                sum &+= (start + at).pointee.withCell { Keyspace.touchLines(UnsafeRawBufferPointer(rebasing: $0.prefix(bytes))) }
            }
            return sum
        }
    }
}

extension Range<Int> {
    fileprivate var middle: Int { (lowerBound + upperBound) / 2 }
}

extension Holding {
    @inline(__always)
    fileprivate func withCell<R>(_ body: (UnsafeRawBufferPointer) -> R) -> R { cell.withUnsafeBytes(body) }
}
