import Base
import Consensus
import DequeModule
import LogFormat

/// What a data directory holds.
public enum Recovery: Sendable {
    /// No member yet: `Storage.format` makes one.
    case blank
    case member(Recovered)
}

/// A member as its disk remembers it. All of it is durable.
public struct Recovered: Sendable {
    public internal(set) var identity: Identity
    /// `identity.configuration`, decoded.
    public internal(set) var bootstrap: Configuration?
    /// What was found at the end of the log that had never been acknowledged, and was taken away: worth a line in
    /// the member's own log.
    public internal(set) var cut: Damage?
    /// What was found damaged though nothing is missing: the disk needs looking after.
    public internal(set) var harmless: [Damage]

    // Where the log goes on.
    var segments: Deque<UsedSegment>
    var segment: OpenSegment
    var spares: [OpenSegment]
    var sequence: UInt64
    var lastFrame: Witness?
    var witnessed: UInt64
    var witnessTurn: UInt64

    public internal(set) var hardState: HardState
    /// The shape of the log. Invariant: firsts and terms ascend.
    public internal(set) var runs: [LogShape.Run]
    /// The log's first index: 1, or at most one behind what the snapshot covers.
    public internal(set) var firstIndex: Index
    /// The term of the entry before it, 0 before the first of all.
    public internal(set) var baseTerm: Term
    /// The newest snapshot. Its content is checked by whoever reads it: `Storage.content(of:)`.
    public internal(set) var snapshot: SnapshotHeader?
    /// Older ones, ascending: the next is written over one of them.
    var staleSnapshots: [SnapshotFile]
    /// The log that was found does not go on from the snapshot, and was set aside.
    var restarts: Bool
    var spans: Deque<SegmentSpan>
    /// `firstIndex.previous` when the log is empty.
    public internal(set) var lastIndex: Index
    /// Up to here the log is known to be committed: what the snapshot covers, and what was written down since.
    public internal(set) var committed: Index
    /// Ascending.
    public internal(set) var configurations: [PlacedConfiguration]
    /// The first entry of each term among those that were read.
    public internal(set) var termStarts: [Succession.Start] = []
    /// The last entries, without gaps, through `lastIndex`.
    public internal(set) var tail: [Entry]
    var slot: StateSlot
    var positions: Positions

    /// The segment that holds the last frame.
    public var lastSegment: UInt64? { lastFrame?.segment }
}

/// Why a member cannot start from its directory.
public enum RecoveryFailure: Error, Sendable, Equatable, CustomStringConvertible {
    /// Exit code 65.
    case damaged(Damage)
    /// Exit code 65: written by a later version of this program.
    case newerFormat(DiskFile, version: Int)
    /// Exit code 65: a repair found no whole copy.
    case lost(Loss)
    /// Exit code 65: the others went on without these committed entries.
    case forked(ClosedRange<Index>)
    /// Exit code 74.
    case disk(DiskError)

    public var description: String {
        switch self {
        case .damaged(let damage): damage.description
        case .newerFormat(let file, let version):
            "\(file.name) has format \(version), which is newer than this program: start a later version"
        case .lost(let loss): loss.description
        case .forked(let entries):
            """
            the other members continued without \(Loss.name(entries)), which this member knows to be committed: one of their \
            directories was rolled back to an older copy, or a disk lost writes. This member is stopping to preserve those \
            entries. 'swiftwater inspect DATA-DIR --records --from \(entries.lowerBound)' lists them. To discard them, replace \
            this member; to keep them, stop the other members and restart this one, which then offers a rebuild code \
            (docs/operate/recovery.md)
            """
        case .disk(let error): error.description
        }
    }

    /// Whether a repair is worth a try.
    public var isDamage: Bool {
        switch self {
        case .damaged: true
        case .disk(let error): error.isUnreadable
        case .newerFormat, .lost, .forked: false
        }
    }

    /// What was found, without what to do about it.
    public var summary: String {
        if case .damaged(let damage) = self { damage.summary } else { description }
    }

    static func damaged(_ file: DiskFile, at offset: Int, _ reason: String) -> RecoveryFailure {
        .damaged(Damage(file, at: offset, reason))
    }

    /// A record of `file` is not what it should be.
    init(_ fault: RecordFault, _ what: String, in file: DiskFile, at offset: Int) {
        switch fault {
        case .newerFormat(let version): self = .newerFormat(file, version: version)
        default: self = .damaged(Damage(file, at: offset, "\(what): \(fault)"))
        }
    }
}
