import Base

/// What a damaged member needs and no member has a whole copy of.
public struct Loss: Sendable, Equatable, CustomStringConvertible {
    public let entries: [ClosedRange<Index>]
    /// The end of the log is destroyed: entries behind this one may be lost, too.
    public let behind: Index?
    public let snapshots: [Index]
    /// The member is the only voter of its cluster.
    public let isAlone: Bool

    private static let maxNamed = 20

    public init(entries: [ClosedRange<Index>], behind: Index?, snapshots: [Index], isAlone: Bool) {
        self.entries = entries
        self.behind = behind
        self.snapshots = snapshots
        self.isAlone = isAlone
    }

    public var summary: String {
        var parts = snapshots.map { "the snapshot of entry \($0)" } + entries.prefix(Self.maxNamed).map(Self.name)
        if entries.count > Self.maxNamed { parts.append("\(entries.count - Self.maxNamed) more ranges of entries") }
        if let behind { parts.append("any entries after \(behind)") }
        return parts.isEmpty ? "the end of the log" : parts.joined(separator: ", ")
    }

    public var description: String {
        """
        \(isAlone ? "this is the only member, and it has no" : "no member has an") intact copy of \(summary). Keep \
        \(isAlone ? "this directory: it is the only copy" : "the directories of all members"). Rebuild the cluster from \
        the data before the first lost entry, or restore a backup with 'swiftwater restore' (docs/operate/recovery.md)
        """
    }

    static func name(_ entries: ClosedRange<Index>) -> String {
        entries.count == 1 ? "entry \(entries.lowerBound)" : "entries \(entries.lowerBound) to \(entries.upperBound)"
    }
}
