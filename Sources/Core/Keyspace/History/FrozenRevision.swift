import Base

/// The changes of one revision. It shares the history's memory, and stays readable after the revision is compacted.
public struct FrozenRevision: Sendable {
    /// Consecutive changes in one chunk.
    fileprivate struct Slice {
        let chunk: HistoryChunk
        let offsets: Range<Int>
        /// Index of its first entry in `written`.
        let firstWritten: Int
        /// The lowest key of this and all later slices, and the highest of this and all earlier ones. Both ascend even when keys do
        /// not, so a binary search finds the slices that can hold a range.
        var lowest: Bytes
        var highest: Bytes
    }

    fileprivate static let changesPerSlice = 256

    public let revision: UInt64
    fileprivate let meter: RebuildMeter
    fileprivate var slices: [Slice] = []
    /// The new value for each change that is not a deletion. The history itself holds only previous values.
    fileprivate var written: [KeyEntry?] = []
    /// Shared by all copies, so that the last one can tell that it is alone.
    private var sharing = Sharing()
    private final class Sharing: Sendable {}

    fileprivate init(revision: UInt64, meter: RebuildMeter) {
        self.revision = revision
        self.meter = meter
    }

    /// Whether freeing it at once could take more than a few milliseconds.
    public var isSlowToFree: Bool { slices.count > Self.slicesPerRelease }
    private static let slicesPerRelease = 16

    /// Frees a part, after which the revision must not be read. Returns false, and frees nothing, while another copy exists.
    public mutating func releasePart() -> Bool {
        guard isKnownUniquelyReferenced(&sharing) else { return false }
        slices.removeLast(min(slices.count, Self.slicesPerRelease))
        return true
    }

    /// Whether the revision may have changed one of `keys`. O(log changes).
    public func mayChange(_ keys: KeyRange) -> Bool { !slices(for: keys).isEmpty }

    /// Lends the key of each change, until `visit` says false.
    public func forEachKey(_ visit: (UnsafeRawBufferPointer, KeyChange.Kind) -> Bool) {
        for slice in slices {
            var offset = slice.offsets.lowerBound
            while offset < slice.offsets.upperBound {
                let change = slice.chunk.change(at: offset)
                let kind: KeyChange.Kind = change.flags.contains(.deletes) ? .delete : .set
                guard slice.chunk.withKey(of: change, at: offset, { visit($0, kind) }) else { return }
                offset += change.size
            }
        }
    }

    fileprivate func slices(for keys: KeyRange) -> Range<Int> {
        let start = keys.only ?? keys.bounds.start
        let first = slices.partitionPoint { $0.highest >= start }
        return first..<max(first, slices.partitionPoint { $0.lowest.withUnsafeBytes(keys.isOver) })
    }
}

/// Reads the changes that a frozen revision made to a range of keys, a part at a time. A copy reads independently.
public struct RevisionReader: Sendable, Equatable {
    private let frozen: FrozenRevision
    private let keys: KeyRange
    private var slices: Range<Int>
    /// Bytes of the first slice that are read, and how many new values were among them.
    private var place = (bytes: 0, written: 0)
    /// `Keyspace.payloadWritten` when the reader was made.
    fileprivate let mark: Int

    public init(_ frozen: FrozenRevision, of keys: KeyRange, in keyspace: borrowing Keyspace) {
        (self.frozen, self.keys, slices, mark) = (frozen, keys, frozen.slices(for: keys), keyspace.payloadWritten)
    }

    public static func == (a: Self, b: Self) -> Bool {
        a.revision == b.revision && a.keys == b.keys && a.slices == b.slices && a.place == b.place
    }

    public var revision: UInt64 { frozen.revision }
    public var rebuilds: RebuildMeter { frozen.meter }
    public var isAtEnd: Bool { slices.isEmpty }
    /// Whether at most a few thousand changes are left to look at.
    public var isShort: Bool { slices.count <= 2 }
    /// Memory that it holds for new values.
    public var ownBytes: Int { frozen.written.count * MemoryLayout<KeyEntry>.stride }

    /// Visits changes in order until `visit` returns false. A change to another key is passed as nil, so the caller can count the work.
    public mutating func read(withBefore: Bool, _ visit: (KeyChange?) -> Bool) {
        var goesOn = true
        while goesOn, let index = slices.first {
            let slice = frozen.slices[index]
            while goesOn, place.bytes < slice.offsets.count { goesOn = visit(next(in: slice, withBefore: withBefore)) }
            if place.bytes == slice.offsets.count { (slices, place) = (slices.dropFirst(), (0, 0)) }
        }
    }

    private mutating func next(in slice: FrozenRevision.Slice, withBefore: Bool) -> KeyChange? {
        let offset = slice.offsets.lowerBound + place.bytes
        let change = slice.chunk.change(at: offset)
        place.bytes += change.size
        var now: KeyEntry?
        if !change.flags.contains(.deletes) {
            now = frozen.written[slice.firstWritten + place.written]
            place.written += 1
        }
        guard now != nil || change.flags.contains(.existed),
            let key = slice.chunk.withKey(of: change, at: offset, { keys.contains($0) ? Bytes(copying: $0) : nil })
        else { return nil }
        let before = withBefore ? change.entry(slice.chunk.cell(of: change, at: offset), successor: now, meter: frozen.meter) : nil
        return KeyChange(key: key, revision: revision, now: now, before: before)
    }
}

extension Keyspace {
    /// How much may be written while a reader keeps a compacted revision in memory.
    private static let readerAllowance = 32 << 20

    /// Roughly the bytes of all writes so far: `bytesWritten` without the tree node that it adds for each.
    fileprivate var payloadWritten: Int { bytesWritten &- Int(truncatingIfNeeded: revision) &* (KeyspaceContents.nodeBytes - 128) }

    /// Whether the reader must be dropped: it alone keeps its revision in memory, and new writes need that memory.
    public borrowing func hasOutgrown(_ reader: RevisionReader) -> Bool {
        // Installing a snapshot resets the count.
        reader.revision < earliestChange && (payloadWritten &- reader.mark).magnitude > Self.readerAllowance
    }

    /// The revision of a change that `forEachChange` has shown.
    public borrowing func revisionOfChange(at position: UInt64) -> UInt64 { contents.history.change(at: position)?.revision ?? 0 }

    /// Whether the keys and previous values of an uncompacted revision exceed `bytes`. O(bytes).
    public borrowing func isRevision(_ revision: UInt64, largerThan bytes: Int) -> Bool {
        var left = bytes
        contents.history.forEachChange(after: revision - 1) { change, _ in
            guard change.revision == revision else { return false }
            left -= 64 + change.bodyLength
            return left >= 0
        }
        return left < 0
    }

    /// Freezes an uncompacted revision. A piece that holds only its deletions takes O(1); in other pieces it compares each key.
    public borrowing func freeze(revision: UInt64) -> FrozenRevision {
        var frozen = FrozenRevision(revision: revision, meter: rebuilds)
        let history = contents.history
        let first = max(history.first, history.pieces.partitionPoint { $0.revision >= revision })
        for index in first..<history.pieces.count {
            let piece = history.pieces[index]
            var offset = 0
            while offset < piece.end, piece.chunk.head(at: offset).revision < revision { offset += piece.chunk.change(at: offset).size }
            while offset < piece.end, piece.chunk.head(at: offset).revision == revision {
                addSlice(of: piece, number: history.firstNumber + UInt64(index), from: &offset, to: &frozen)
            }
            if piece.revision > revision { break }
        }
        for index in frozen.slices.indices.dropLast().reversed() {
            frozen.slices[index].lowest = min(frozen.slices[index].lowest, frozen.slices[index + 1].lowest)
        }
        return frozen
    }

    private borrowing func addSlice(of piece: History.Piece, number: UInt64, from offset: inout Int, to frozen: inout FrozenRevision) {
        let (chunk, start, firstWritten) = (piece.chunk, offset, frozen.written.count)
        // Keys do not move while their chunk lives.
        var lowest = chunk.withKey(of: chunk.change(at: start), at: start) { $0 }
        var highest = lowest
        if let known = piece.turnover.massDeletion {
            (lowest, highest, offset) = (chunk.withKey(at: known.lowest) { $0 }, chunk.withKey(at: known.highest) { $0 }, piece.end)
        }
        for _ in 0..<FrozenRevision.changesPerSlice {
            guard offset < piece.end, chunk.head(at: offset).revision == frozen.revision else { break }
            let past = chunk.change(at: offset)
            let key = chunk.withKey(of: past, at: offset) { $0 }
            if Bytes.order(key, highest) > 0 { highest = key } else if Bytes.order(key, lowest) < 0 { lowest = key }
            if !past.flags.contains(.deletes) { frozen.written.append(change(at: number << 20 | UInt64(offset), withBefore: false)?.now) }
            offset += past.size
        }
        let high = max(Bytes(copying: highest), frozen.slices.last?.highest ?? Bytes())
        frozen.slices.append(
            .init(chunk: chunk, offsets: start..<offset, firstWritten: firstWritten, lowest: Bytes(copying: lowest), highest: high))
    }
}
