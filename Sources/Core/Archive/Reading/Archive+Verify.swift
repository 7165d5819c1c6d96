import Base
import Keyspace

/// What reading a whole timeline has found.
public struct Verification: Sendable {
    public let problems: [ArchiveError]
    /// Periods in which a restore by time is refused, because writes were archived without their times.
    public let undated: [ClosedRange<UInt64>]
    /// Where the times break off, because a wall clock jumped or the cluster was down.
    public let jumps: [(from: ArchivePoint, to: ArchivePoint)]
}

extension Archive {
    /// Reads every object, and checks that each continues the one before. Throws if it cannot tell.
    public func verify(_ catalog: Catalog, progress: (Int) -> Void) throws(ArchiveError) -> Verification {
        var problems: [(index: Index, error: ArchiveError)] = []
        func attempt(_ object: ArchiveObject, _ body: () throws(ArchiveError) -> Void) throws(ArchiveError) {
            do { try body() } catch {
                guard error.kind == .damaged else { throw error }
                problems.append((object.kind == .base ? object.end.index.next : object.end.index, error))
            }
        }
        for base in catalog.bases {
            try attempt(base) { () throws(ArchiveError) in
                var decoder = BackupDecoder(checking: ())
                try read(base: base, into: &decoder, progress: progress)
            }
        }
        var (unread, bases, previous) = (catalog.segments[...], catalog.bases[...], ArchivePoint?.none)
        var undated = UndatedPeriods(catalog, idleMarks: try objects(.idleMark, of: catalog.timeline))
        func check(_ object: ArchiveObject, _ segment: Segment) throws(ArchiveError) -> Bool {
            let passed = bases.prefix { $0.end.index < object.end.index }
            bases.removeFirst(passed.count)
            for point in passed.map(\.end) + [previous].compactMap({ $0 }) where point.index >= object.after && !segment.continues(point) {
                throw .foreign(object, after: point)
            }
            undated.add(segment, object)
            previous = unread.removeFirst().end
            progress(object.bytes)
            return true
        }
        // A batch does not say which of its objects is missing, so the search goes on one at a time.
        var singly = 0
        while let next = unread.first {
            guard singly > 0 else {
                do { try read(segments: unread, take: check) } catch { singly = 64 }
                continue
            }
            singly -= 1
            try attempt(next) { () throws(ArchiveError) in try read(segments: [next], take: check) }
            if unread.first == next { unread.removeFirst() }
        }
        // Retention may have removed objects meanwhile.
        let oldest = try objects(.base, of: catalog.timeline).first?.end.index ?? 0
        return Verification(
            problems: catalog.problems + problems.filter { $0.index > oldest }.map(\.error), undated: undated.periods,
            jumps: try clockPeriods(of: catalog).compactMap { period in period.next.map { (period.last, $0) } })
    }
}

/// Collects the periods that `Archive.restore` cannot place a time in.
private struct UndatedPeriods {
    private(set) var periods: [ClosedRange<UInt64>] = []
    private let chain: Set<ArchiveObject>
    private var starts: ArraySlice<ArchivePoint>
    private var idleMarks: ArraySlice<ArchiveObject>
    private var dates: EntryDates?

    init(_ catalog: Catalog, idleMarks: [ArchiveObject]) {
        (chain, starts, self.idleMarks) = (Set(catalog.chain), catalog.spans.map(\.first)[...], idleMarks[...])
    }

    mutating func add(_ segment: Segment, _ object: ArchiveObject) {
        guard chain.contains(object) else { return }
        while let start = starts.first, start.index < object.end.index { dates = EntryDates(after: starts.removeFirst()) }
        // After a damaged object, the rest of the span cannot be dated.
        for group in (try? dates?.groups(of: segment, object)) ?? [] {
            guard var fromMs = group.earliestMs, let write = group.firstWrite else { continue }
            while let mark = idleMarks.first, mark.end.index < write.index { fromMs = max(fromMs, idleMarks.removeFirst().end.wallMs) }
            guard fromMs < group.wallMs else { continue }
            if let last = periods.last, last.contains(fromMs) { fromMs = periods.removeLast().lowerBound }
            periods.append(fromMs...group.wallMs)
        }
    }
}
