@_spi(Sabotage) import Base

/// Decides which bases are older than the retention period. The wall clock alone never does, because it may be ahead.
struct Retention: Sendable {
    /// Segments are listed only in a timeline with at most so many entries. In a busier one, the log's time skips little.
    static let mostListedEntries = 10_000

    let periodMs: UInt64
    let nowMs: UInt64
    /// The archive's last entry, and its time in the log.
    let lastIndex: Index
    let logMs: UInt64
    /// This process applied the entries through this one before the period began, by its monotonic clock.
    let oldThrough: Index
    var sabotage: Sabotage?

    /// The newest base from before the period. The state at the period's start needs it, and no earlier one.
    /// `segments` may be left out, at the cost of the time before each term's first idle mark.
    func oldestNeeded(of bases: [ArchiveObject], segments: [ArchiveObject], idleMarks: [ArchiveObject], steps: [ClockStep])
        -> ArchiveObject?
    {
        // A segment may have been stored in a later term than its last entry's, but not if an idle mark follows it.
        let idle = Set(idleMarks.map(\.end.index))
        let entries = bases + segments.filter { idle.contains($0.end.index) }
        let ledMs = ledTimes(after: WallReading.all(of: entries, idleMarks: idleMarks, steps: steps))
        return bases.last { base in
            let wallAgeMs = nowMs.minus(base.end.wallMs)
            // A base that is dated in the future has no age by the wall clock.
            guard wallAgeMs < 0 || wallAgeMs >= periodMs else { return false }
            if sabotage == .retentionByWallClock { return wallAgeMs > 0 }
            return base.end.index <= oldThrough || max(logMs.minus(base.end.logMs), ledMs[base.end.index] ?? 0) >= periodMs
        }
    }

    /// For each base, for how long leaders have run since. Unlike the log's time, it includes idle periods. The readings of one term
    /// are those of one process, which has recorded the steps of its clock.
    private func ledTimes(after readings: [WallReading]) -> [Index: Int64] {
        var times: [Index: Int64] = [:]
        var sumMs: Int64 = 0
        for (earlier, later) in zip(readings, readings.dropFirst()).reversed() {
            if earlier.point.term == later.point.term, later.kind != .afterStep { sumMs &+= later.point.wallMs.minus(earlier.point.wallMs) }
            if earlier.kind == .entry { times[earlier.point.index] = sumMs }
        }
        return times
    }

    /// The last mark of an entry says all that a restore needs. The first mark of a term is kept too, for `ledTimes`.
    static func obsolete(_ idleMarks: [ArchiveObject], steps: [ClockStep], before kept: Index) -> [ArchiveObject] {
        let superseded = idleMarks.filter { mark in steps.contains { $0.supersedes(mark) } }
        let marks = idleMarks.filter { mark in !steps.contains { $0.supersedes(mark) } }
        let redundant = marks.indices.dropLast().filter { place in
            let beginsTerm = place == 0 || marks[place - 1].end.term != marks[place].end.term
            return marks[place].end.index < kept || marks[place].end.index == marks[place + 1].end.index && !beginsTerm
        }
        return superseded + redundant.map { marks[$0] }
    }
}
