public import Base

/// The state that is wanted from an archive.
public enum RestoreTarget: Equatable, Sendable, CustomStringConvertible {
    case latest
    case revision(UInt64)
    /// Milliseconds since 1970.
    case time(UInt64)

    public var description: String {
        switch self {
        case .latest: "the latest state"
        case .revision(let revision): "revision \(revision)"
        case .time(let ms): WallTime.text(ms)
        }
    }

    func isNotBefore(_ point: ArchivePoint) -> Bool {
        switch self {
        case .latest: true
        case .revision(let revision): point.revision <= revision
        case .time(let ms): point.wallMs <= ms
        }
    }
}

/// The objects that lead to a target.
public struct RestorePlan: Sendable {
    public let target: RestoreTarget
    public let base: ArchiveObject
    public let segments: [ArchiveObject]
    private let catalog: Catalog

    /// The last entry of the timeline.
    public var end: Index? { catalog.end?.index }
    public var bytes: Int { segments.reduce(base.bytes) { $0 + $1.bytes } }

    /// `catalog` begins with the base to start from.
    init(_ target: RestoreTarget, in catalog: Catalog) throws(ArchiveError) {
        guard let base = catalog.bases.first, let span = catalog.spans.first else {
            throw catalog.losses.first ?? ArchiveError(.notHeld, "\(catalog.timeline) has no base yet")
        }
        guard target.isNotBefore(base.end) else {
            throw ArchiveError(.notHeld, "\(target) is before the start of the archive. The earliest point is \(base.end)")
        }
        let chain = catalog.chain.prefix { $0.end.index <= span.last.index }
        // The target lies in the first segment that does not end before it.
        let passed = chain.prefix { target.isNotBefore($0.end) && target != .revision($0.end.revision) }
        (self.target, self.base, self.catalog) = (target, base, catalog)
        segments = target == .revision(base.end.revision) ? [] : Array(chain.prefix(passed.count + 1))
        // A segment's name may understate its revision, so only the replay can tell that a revision is not held.
        if case .revision = target { return }
        if span.hole != nil, passed.count == chain.count, target != .time(span.last.wallMs) { throw refusal(endingAt: span.last) }
    }

    /// Why the target, which lies after the end of the span, cannot be restored.
    func refusal(endingAt last: ArchivePoint) -> ArchiveError {
        let nearest = catalog.spans.count > 1 ? "points are \(last) and \(catalog.spans[1].first)" : "point is \(last)"
        if let loss = catalog.loss(after: catalog.spans[0]) { return ArchiveError(.damaged, "\(loss). The nearest \(nearest)") }
        let place = catalog.spans.count > 1 ? "lies in a gap" : "is after the end"
        return ArchiveError(.notHeld, "\(target) \(place) of the archive. The nearest \(nearest)")
    }
}

extension Archive {
    /// `named`: the timeline to use. Otherwise only one may come into question, or only one of `cluster`.
    public func plan(_ target: RestoreTarget, named: String? = nil, preferring cluster: ClusterID? = nil) throws(ArchiveError)
        -> RestorePlan
    {
        var catalogs: [Catalog] = []
        for timeline in try readableTimelines(named: named) { catalogs.append(try catalog(of: timeline, from: target.isNotBefore)) }
        var candidates = catalogs.filter { catalog in
            guard let end = catalog.end, catalog.bases.first.map({ target.isNotBefore($0.end) }) ?? true else { return false }
            if case .revision(let revision) = target { return revision <= end.revision }
            return true
        }
        if candidates.contains(where: { $0.timeline.cluster == cluster }) { candidates.removeAll { $0.timeline.cluster != cluster } }
        if candidates.count == 1 || catalogs.count == 1 { return try RestorePlan(target, in: candidates.first ?? catalogs[0]) }
        let lines = (candidates.isEmpty ? catalogs : candidates).map { "\n  \($0.timeline)" + ($0.end.map { ", through \($0)" } ?? "") }
        guard candidates.isEmpty else {
            throw ArchiveError(.usage, "the archive has several timelines. Choose one with --timeline:" + lines.joined())
        }
        throw ArchiveError(.notHeld, "no timeline of the archive holds \(target):" + lines.joined())
    }

    /// Never empty. With a key, objects that are not encrypted are refused: anybody could have written them.
    public func readableTimelines(named: String? = nil) throws(ArchiveError) -> [Timeline] {
        let all = try timelines(named: named)
        let readable = all.filter { $0.keyID == cipher?.keyID }
        guard readable.isEmpty else { return readable }
        guard let cipher else { throw ArchiveError(.denied, "the archive is encrypted: pass its key with --archive-key-file") }
        guard let other = all.compactMap(\.keyID).last else {
            throw ArchiveError(.denied, "the archive is not encrypted, so the key cannot authenticate it: omit --archive-key-file")
        }
        throw ArchiveError(.denied, "wrong key: the archive was encrypted with key \(other), and this is key \(cipher.keyID)")
    }

    /// Never empty. `named` is a timeline's name or its cluster's ID.
    public func timelines(named: String?) throws(ArchiveError) -> [Timeline] {
        let all = try timelines()
        guard !all.isEmpty else { throw ArchiveError(.notHeld, "nothing has been archived there") }
        let chosen = all.filter { named == nil || named == "\($0)" || named == "\($0.cluster)" }
        guard !chosen.isEmpty else {
            throw ArchiveError(.usage, "the archive has no such timeline. It has: " + all.map(\.description).joined(separator: ", "))
        }
        return chosen
    }
}
