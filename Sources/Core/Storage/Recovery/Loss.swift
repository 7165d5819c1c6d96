import Base
import LogFormat

/// What a damaged member needs and no member has a whole copy of.
public struct Loss: Sendable, Equatable, CustomStringConvertible {
    public let entries: [ClosedRange<Index>]
    /// The end of the log is destroyed: entries behind this one may be lost, too.
    public let behind: Index?
    public let snapshots: [Index]
    /// The member is the only voter of its cluster.
    public let isAlone: Bool
    /// Set if the loss is not one of entries or snapshots.
    private var damage: Damage?

    private static let maxNamed = 20

    public init(entries: [ClosedRange<Index>], behind: Index?, snapshots: [Index], isAlone: Bool) {
        self.entries = entries
        self.behind = behind
        self.snapshots = snapshots
        self.isAlone = isAlone
    }

    /// The only voter has damage that cannot be repaired.
    public init(_ damage: Damage) {
        self.init(entries: [], behind: nil, snapshots: [], isAlone: true)
        self.damage = damage
    }

    public var summary: String {
        if let damage { return "the file \(damage.file.name) (\(damage.reason))" }
        var parts = snapshots.map { "the snapshot of entry \($0)" } + entries.prefix(Self.maxNamed).map(Self.name)
        if entries.count > Self.maxNamed { parts.append("\(entries.count - Self.maxNamed) more ranges of entries") }
        if let behind { parts.append("any entries after \(behind)") }
        return parts.isEmpty ? "the end of the log" : parts.joined(separator: ", ")
    }

    public var description: String {
        """
        \(isAlone ? "this is the only member, and it has no" : "no member has an") intact copy of \(summary). Keep \
        \(isAlone ? "this directory: it is the only copy" : "the directories of all members"). To rebuild the cluster \
        from the readable data, use the code in the log above. If there is no code, restore a backup (docs/operate/recovery.md)
        """
    }

    static func name(_ entries: ClosedRange<Index>) -> String {
        entries.count == 1 ? "entry \(entries.lowerBound)" : "entries \(entries.lowerBound) to \(entries.upperBound)"
    }
}
