import Base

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
    let catalog: Catalog
    /// The rest of the span.
    let following: ArraySlice<ArchiveObject>
    /// Timelines that may hold the target if it lies after the end of this one.
    let successors: [Catalog]
    /// The other timelines, for the end of a refusal.
    let elsewhere: String

    public var bytes: Int { segments.reduce(base.bytes) { $0 + $1.bytes } }

    /// `catalog` begins with the base to start from.
    init(_ target: RestoreTarget, in catalog: Catalog, successors: [Catalog], elsewhere: String) throws(ArchiveError) {
        guard let base = catalog.bases.first, let span = catalog.spans.first else {
            throw catalog.losses.first ?? ArchiveError(.notHeld, "\(catalog.timeline) has no base yet" + elsewhere)
        }
        if let doubt = catalog.doubt { throw ArchiveError(.notHeld, doubt + elsewhere) }
        guard catalog.hasPassed(base.end, at: target) else {
            throw ArchiveError(.notHeld, "\(target) is before the start of the archive. The earliest point is \(base.end)" + elsewhere)
        }
        let chain = catalog.chain.prefix { $0.end.index <= span.last.index }
        // The target lies in the first segment that does not end before it.
        let passed = chain.prefix { catalog.hasPassed($0.end, at: target) && target != .revision($0.end.revision) }
        (self.target, self.base, self.catalog) = (target, base, catalog)
        segments = target == .revision(base.end.revision) ? [] : Array(chain.prefix(passed.count + 1))
        (following, self.successors, self.elsewhere) = (chain.dropFirst(segments.count), successors, elsewhere)
        if let conflict = catalog.conflict, segments.last?.end.index ?? 0 > conflict.after {
            let last = chain.last { $0.end.index <= conflict.after }?.end ?? base.end
            throw ArchiveError(.damaged, "\(conflict.error). The nearest point is \(last)" + elsewhere)
        }
        // A segment's name may understate its revision, so only the replay can tell that a revision is not held.
        if case .revision = target { return }
        if span.hole != nil, passed.count == chain.count, target != .time(span.last.wallMs) { throw refusal(endingAt: span.last) }
    }

    /// Why the target, a time, cannot be dated.
    func refusal(between point: ArchivePoint, and next: ArchivePoint, isClockAtFault: Bool) -> ArchiveError {
        let reason =
            isClockAtFault
            ? "a wall clock jumped, or the cluster was down" : "the member that archived the next writes does not know when they were made"
        return ArchiveError(
            .notHeld,
            "\(target) cannot be placed in \(base.timeline): \(reason). The nearest points are \(point) and \(next). "
                + "Revisions in between can be restored" + elsewhere)
    }

    /// Why the target, which lies after the end of the span, cannot be restored.
    func refusal(endingAt last: ArchivePoint) -> ArchiveError {
        let nearest = catalog.spans.count > 1 ? "points are \(last) and \(catalog.spans[1].first)" : "point is \(last)"
        if let loss = catalog.loss(after: catalog.spans[0]) { return ArchiveError(.damaged, "\(loss). The nearest \(nearest)") }
        let place = catalog.spans.count > 1 ? "lies in a gap" : "is after the end"
        return ArchiveError(.notHeld, "\(target) \(place) of the archive. The nearest \(nearest)" + elsewhere)
    }
}
