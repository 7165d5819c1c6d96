import Base

/// Whose a timeline is, and what it continues. All of it stands in an object's name, so it needs neither the key nor the right to read.
public struct TimelineLabel: Sendable, Equatable {
    /// The digest of the cluster token. Nil without `--bootstrap auto`.
    public var owner: String?
    public var lineage: Lineage

    private static let nobody = "none"

    public init(owner: String? = nil, lineage: Lineage = Lineage()) { (self.owner, self.lineage) = (owner, lineage) }

    fileprivate init?(name: String) {
        let parts = name.split(separator: "-", maxSplits: 1)
        guard parts.count == 2, let lineage = Lineage(text: parts[1]) else { return nil }
        self.init(owner: parts[0] == Self.nobody ? nil : String(parts[0]), lineage: lineage)
    }

    fileprivate var name: String { "\(owner ?? Self.nobody)-\(lineage.text)" }

    func isForeign(to other: String?) -> Bool { owner != nil && other != nil && owner != other }
}

extension Archive {
    /// A label is never replaced, so a timeline may have several.
    func label(of timeline: Timeline) throws(ArchiveError) -> TimelineLabel {
        let names = try store.list("\(timeline)/origin", after: "", before: "~").map(\.name).sorted()
        return names.compactMap(TimelineLabel.init(name:)).reduce(into: TimelineLabel()) { all, label in
            all.owner = all.owner ?? label.owner
            all.lineage.merge(label.lineage)
        }
    }

    func put(_ label: TimelineLabel, on timeline: Timeline) throws(ArchiveError) {
        guard label != TimelineLabel(), try self.label(of: timeline) != label else { return }
        let path = "\(timeline)/origin/\(label.name)"
        var envelope = EnvelopeWriter(path: path, cipher: cipher)
        try store.put(path) { envelope.next { nil } }
    }
}
