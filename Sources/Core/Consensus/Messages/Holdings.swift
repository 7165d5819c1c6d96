public import Base

/// An entry's index and term. They name the entry and the whole log before it (log matching, dissertation 3.5). The greater of two
/// positions is the more up-to-date one (3.6.1).
public struct LogPosition: Sendable, Comparable {
    public var index: Index
    public var term: Term

    public init(index: Index, term: Term) {
        self.index = index
        self.term = term
    }

    /// Before the first entry.
    public static let start = LogPosition(index: 0, term: 0)

    public static func < (a: Self, b: Self) -> Bool { (a.term, a.index) < (b.term, b.index) }
}

/// Consecutive entries of one term.
public struct Stretch: Sendable, Equatable {
    public var term: Term
    public var first: Index
    public var last: Index
    /// The term of the entry before `first`.
    public var previousTerm: Term

    public init(term: Term, first: Index, last: Index, previousTerm: Term) {
        self.term = term
        self.first = first
        self.last = last
        self.previousTerm = previousTerm
    }

    public var end: LogPosition { LogPosition(index: last, term: term) }

    public func contains(_ position: LogPosition) -> Bool { position.term == term && first <= position.index && position.index <= last }

    /// The same entries in as few stretches as possible, ascending.
    public static func merging(_ stretches: [Stretch]) -> [Stretch] {
        var merged: [Stretch] = []
        for next in stretches.sorted(by: { ($0.term, $0.first) < ($1.term, $1.first) }) {
            if let open = merged.last, open.term == next.term, next.first <= open.last.next {
                merged[merged.count - 1].last = max(open.last, next.last)
            } else {
                merged.append(next)
            }
        }
        return merged
    }
}

/// The checksum of a snapshot that the log asked for. It is the same on all members whose stores are the same.
public struct StoreDigest: Sendable, Equatable {
    public var index: Index
    public var checksum: UInt32

    public init(index: Index, checksum: UInt32) {
        self.index = index
        self.checksum = checksum
    }
}

/// The entries and snapshots that a member can give to others.
public struct Holdings: Sendable, Equatable {
    public enum Activity: Sendable {
        case repairing, following, leading
    }

    public var activity: Activity
    public var term: Term
    public var committed: Index
    public var configuration: PlacedConfiguration
    /// Their content may be damaged. The term is 0 where it cannot be read.
    public var snapshots: [LogPosition]
    /// Ascending.
    public var stretches: [Stretch]
    public var digest: StoreDigest?
    /// A damaged member's log once reached at least so far, as its witnesses say.
    public var witnessed = LogPosition.start
    public var succession = Succession()
    /// The last entry in its store; 0 during a repair.
    public var applied: Index = 0

    /// A member tells only of its newest stretches beyond this number.
    public static let maxStretches = 100_000

    public init(
        _ activity: Activity, term: Term, committed: Index, configuration: PlacedConfiguration, snapshots: [LogPosition],
        stretches: [Stretch], digest: StoreDigest? = nil
    ) {
        self.activity = activity
        self.term = term
        self.committed = committed
        self.configuration = configuration
        self.snapshots = snapshots
        self.stretches = stretches.suffix(Self.maxStretches)
        self.digest = digest
    }

    /// The most up-to-date position that it holds.
    public var end: LogPosition { max(stretches.last?.end ?? .start, snapshots.max() ?? .start) }

    /// Another member's committed entries that this one has replaced by committed entries of a later term. Raft rules that out (3.6.3),
    /// unless a disk forgot them. `latestTerm` bounds the other member's term at an index.
    public func replaced(ofCommitted theirs: Index, latestTerm: (Index) -> Term) -> ClosedRange<Index>? {
        guard activity != .repairing else { return nil }
        let starts = succession.starts.map { (index: $0.index, term: $0.term) } + stretches.map { (index: $0.first, term: $0.term) }
        return starts.first { $0.index <= min(committed, theirs) && $0.term > latestTerm($0.index) }.map { $0.index...theirs }
    }
}

/// A question to another member about its disk: `Raft.Fetch` of raft.proto.
public enum Fetch: Sendable, Equatable {
    /// With the newest configuration that the sender knows: a damaged member may have lost its own.
    case holdings(PlacedConfiguration)
    case entries(from: LogPosition, through: Index)
    case snapshot(Index, offset: Int)

    /// An answer has so many bytes of a snapshot, or of entries unless one alone is larger. The largest chunk of a snapshot fits.
    public static let pieceBytes = 1 << 20 + 4096

    public var isForData: Bool { if case .holdings = self { false } else { true } }
}

/// The answer to a `Fetch`: without entries or bytes when the member cannot give them.
public enum Fetched: Sendable, Equatable {
    case holdings(Holdings)
    case entries([Entry])
    case snapshot(Bytes)
}

extension Raft {
    public var holdings: Holdings {
        let runs = log.runs
        let stretches = runs.indices.map { place in
            Stretch(
                term: runs[place].term, first: runs[place].first, last: place + 1 < runs.count ? runs[place + 1].first.previous : lastIndex,
                previousTerm: place > 0 ? runs[place - 1].term : log.baseTerm)
        }
        return Holdings(
            role == .leader ? .leading : .following, term: term, committed: commitIndex,
            configuration: configurations[configurations.count - 1],
            snapshots: snapshot.map { [LogPosition(index: $0.index, term: $0.term)] } ?? [], stretches: stretches)
    }

    /// This member's committed entries that another member has replaced.
    public func entries(replacedBy other: Holdings) -> ClosedRange<Index>? {
        other.replaced(ofCommitted: commitIndex) { log.term(at: $0) ?? log.baseTerm }
    }
}

extension Entry {
    public var position: LogPosition { LogPosition(index: index, term: term) }
}
