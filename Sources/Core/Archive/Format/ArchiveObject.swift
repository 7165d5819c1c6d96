public import Base

/// The store as of one entry.
public struct ArchivePoint: Hashable, Sendable, CustomStringConvertible {
    public var index: Index
    public var term: Term
    /// The entry's own time. With the term, it tells this entry from most that another history has at the same index.
    public var logMs: UInt64
    /// When the entry had been applied, by the wall clock of the member that archived it.
    public var wallMs: UInt64
    public var revision: UInt64

    public var description: String { "revision \(revision) (\(WallTime.text(wallMs)))" }

    func isSameEntry(as other: ArchivePoint) -> Bool { (index, term, logMs) == (other.index, other.term, other.logMs) }
    func isEntry(_ entry: Entry) -> Bool { (index, term, logMs) == (entry.index, entry.term, entry.timeMs) }
}

extension ArchivePoint {
    init(_ entry: Entry, wallMs: UInt64, revision: UInt64) {
        self.init(index: entry.index, term: entry.term, logMs: entry.timeMs, wallMs: wallMs, revision: revision)
    }
}

/// A base, a segment or an idle mark. Its name says what it holds, so that a listing is enough to plan a restore.
public struct ArchiveObject: Hashable, Sendable {
    public enum Kind: String, Sendable {
        /// The whole store, in the format of a backup.
        case base
        /// Consecutive committed entries.
        case segment = "log"
        /// No content: at its time, its entry was still the last committed one.
        case idleMark = "idle"
    }

    public let kind: Kind
    public let timeline: Timeline
    public let end: ArchivePoint
    /// A segment begins after this entry. A base promises that the archive was unbroken through it.
    public let after: Index
    /// As stored; 0 before that.
    public var bytes = 0

    init(_ kind: Kind, of timeline: Timeline, after: Index, end: ArchivePoint) {
        (self.kind, self.timeline, self.after, self.end) = (kind, timeline, after, end)
    }

    init?(_ kind: Kind, of timeline: Timeline, name: String, bytes: Int) {
        let fields = name.split(separator: "-").compactMap { UInt64($0) }
        guard fields.count == 6, fields[0] <= Index.last.rawValue, fields[5] < fields[0] + (kind == .segment ? 0 : 1) else { return nil }
        let end = ArchivePoint(index: Index(fields[0]), term: Term(fields[1]), logMs: fields[2], wallMs: fields[3], revision: fields[4])
        self.init(kind, of: timeline, after: Index(fields[5]), end: end)
        self.bytes = bytes
        guard self.name == name else { return nil }
    }

    public var path: String { "\(timeline.folder(kind))/\(name)" }

    private var name: String { "\(Self.padded(end.index))-\(end.term)-\(end.logMs)-\(end.wallMs)-\(end.revision)-\(after)" }

    /// Names sort by their last entry.
    static func padded(_ index: Index) -> String { String(repeating: "0", count: 20 - "\(index)".count) + "\(index)" }
}
