/// The first entries of the newest terms in a committed log. Raft makes them the same on all members (dissertation 3.6.3). Two members
/// that disagree have different logs: a disk forgot, or was put back, and then helped elect a leader.
public struct Succession: Sendable, Equatable {
    public struct Start: Sendable, Equatable {
        public var index: Index
        public var term: Term
        /// A disk that forgot a vote lets a term begin twice, perhaps at the same index. The entry's time and nonce tell the two apart.
        public var stamp: UInt64
    }

    /// Invariant: `starts` has every term that began behind `after` and up to `through`, ascending.
    private var after: Index
    public var through: Index
    public private(set) var starts: [Start] = []

    private static let mostStarts = 100

    public init(after index: Index = 0) { (after, through) = (index, index) }

    public mutating func add(_ start: Start) {
        if starts.count == Self.mostStarts { after = starts.removeFirst().index }
        starts.append(start)
    }

    /// The entries of this log from where the other one is different; nil when they agree as far as both are known.
    public func entries(contradictedBy other: Succession) -> ClosedRange<Index>? {
        let disputed = starts.filter { !other.starts.contains($0) } + other.starts.filter { !starts.contains($0) }
        return disputed.map(\.index).filter { $0 > max(after, other.after) && $0 <= min(through, other.through) }.min().map { $0...through }
    }

    /// Varints: `after`, `through`, and index, term and stamp of each start.
    public func encode() -> Bytes {
        var writer = ByteWriter(capacity: 20 + 30 * starts.count)
        for number in [after.rawValue, through.rawValue] + starts.flatMap({ [$0.index.rawValue, $0.term.rawValue, $0.stamp] }) {
            writer.writeVarint(number)
        }
        return writer.finish()
    }

    /// No bytes tell nothing.
    public init(decoding bytes: Bytes) throws(ByteReader.Failure) {
        self.init()
        guard !bytes.isEmpty else { return }
        var reader = ByteReader(bytes)
        (after, through) = (Index(try reader.readVarint()), Index(try reader.readVarint()))
        while !reader.isAtEnd {
            add(Start(index: Index(try reader.readVarint()), term: Term(try reader.readVarint()), stamp: try reader.readVarint()))
        }
    }
}

extension Succession.Start {
    public init(_ entry: Entry) { self.init(index: entry.index, term: entry.term, stamp: entry.timeMs ^ entry.sequence) }
}
