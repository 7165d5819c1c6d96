import Base

/// What the names of a timeline's objects say: which stretches can be restored, and why the others cannot.
public struct Catalog: Sendable {
    /// Every point from a base to the end of the segments that follow it without a hole.
    public struct Span: Sendable {
        public let first: ArchivePoint
        public let last: ArchivePoint
        /// Nil: the timeline ends here.
        public let hole: Hole?
    }

    public enum Hole: Equatable, Sendable {
        /// The cluster had discarded these entries before it could archive them.
        case gap
        /// Entries that were archived are gone, starting after the span and through this one at the least.
        case missing(through: UInt64)
    }

    public let timeline: Timeline
    public let bases: [ArchiveObject]
    public let segments: [ArchiveObject]
    public private(set) var spans: [Span] = []
    /// Those of `segments` that the spans need: two leaders may have archived the same entries.
    private(set) var chain: [ArchiveObject] = []
    /// For a restore by time from a timeline whose clocks have jumped: the period that holds the time, or ends nearest before it.
    var period: ClockPeriod?
    /// Why no period can be chosen.
    var doubt: String?

    init(_ timeline: Timeline, bases: [ArchiveObject], segments: [ArchiveObject]) {
        (self.timeline, self.bases, self.segments) = (timeline, bases, segments)
        var (laterBases, later) = (bases[...], segments.sorted { $0.after < $1.after }[...])
        while let base = laterBases.first {
            var last = base.end
            while let segment = later.first, segment.after <= last.index {
                later.removeFirst()
                guard segment.end.index > last.index else { continue }
                chain.append(segment)
                last = segment.end
            }
            laterBases = laterBases.drop { $0.end.index <= last.index }
            // The earliest entry after which some later object says that the archive went on.
            let resumed = [laterBases.first?.after, later.first?.after].compactMap { $0 }.min()
            let hole = resumed.map { $0 <= last.index ? Hole.gap : .missing(through: $0.rawValue) }
            spans.append(Span(first: base.end, last: last, hole: hole))
        }
    }

    /// Omits what lies before the last base that `mayStart` accepts.
    func starting(at mayStart: (ArchivePoint) -> Bool) -> Catalog {
        guard let start = bases.last(where: { mayStart($0.end) })?.end.index else { return self }
        var rest = Catalog(timeline, bases: bases.filter { $0.end.index >= start }, segments: segments.filter { $0.end.index > start })
        rest.period = period
        rest.doubt = doubt
        return rest
    }

    /// Whether the point is the target or lies before it.
    func hasPassed(_ point: ArchivePoint, at target: RestoreTarget) -> Bool {
        guard let period, case .time(let ms) = target else { return target.isNotBefore(point) }
        return period.hasPassed(point, at: ms)
    }

    public var bytes: Int { (bases + segments).reduce(0) { $0 + $1.bytes } }

    /// The newest entry that any object holds, restorable or not.
    public var end: ArchivePoint? { [bases.last?.end, segments.last?.end].compactMap { $0 }.max { $0.index < $1.index } }

    /// The objects that may end a history, by index. If a log holds their last entries, it holds those of all objects.
    var tips: [ArchiveObject] {
        let continued = Set(segments.map(\.after))
        let ends = Dictionary(segments.map { ($0.end.index, 1) }, uniquingKeysWith: +)
        return segments.filter { !continued.contains($0.end.index) || ends[$0.end.index] != 1 }
            + bases.filter { $0.end.index > segments.last?.end.index ?? 0 }
    }

    /// The first two objects that cannot be of one history, and the entry after which they may differ.
    var conflict: (after: Index, error: ArchiveError)? {
        let pair = zip(segments, segments.dropFirst()).first { a, b in
            a.end.index == b.end.index
                ? (a.end.term, a.end.logMs) != (b.end.term, b.end.logMs) : a.end.term > b.end.term || a.end.logMs > b.end.logMs
        }
        return pair.map {
            (
                min($0.after, $1.after),
                ArchiveError(.damaged, "two clusters have written to one timeline: \($0.path) contradicts \($1.path)")
            )
        }
    }

    /// All that the names show to be wrong.
    public var problems: [ArchiveError] { losses + [conflict?.error].compactMap { $0 } }

    /// What is gone that was once archived.
    var losses: [ArchiveError] {
        if bases.isEmpty, !segments.isEmpty {
            return [ArchiveError(.damaged, "the base of \(timeline) is missing: it has only log objects")]
        }
        return spans.compactMap(loss(after:))
    }

    func loss(after span: Span) -> ArchiveError? {
        guard case .missing(let through) = span.hole else { return nil }
        return ArchiveError(
            .damaged,
            "an object of \(timeline) is missing: nothing holds entries \(span.last.index.next) to \(through), after \(span.last)")
    }
}
