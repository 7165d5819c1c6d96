import Base

/// A wall time that an object's name gives.
struct WallReading {
    enum Kind { case entry, idleMark, beforeStep, afterStep }

    let kind: Kind
    let point: ArchivePoint

    /// In the order in which they were taken. `entries` are bases and segments. Readings before the first of those are left out.
    static func all(of entries: [ArchiveObject], idleMarks: [ArchiveObject], steps: [ClockStep]) -> [WallReading] {
        var readings = entries.map { WallReading(kind: .entry, point: $0.end) }
        for step in steps {
            var point = ArchivePoint(index: step.index, term: step.term, logMs: 0, wallMs: step.fromMs, revision: step.revision)
            readings.append(WallReading(kind: .beforeStep, point: point))
            point.wallMs = step.toMs
            readings.append(WallReading(kind: .afterStep, point: point))
        }
        readings += idleMarks.filter { mark in !steps.contains { $0.supersedes(mark) } }.map { .init(kind: .idleMark, point: $0.end) }
        let order = readings.indices.sorted {
            (readings[$0].point.index, readings[$0].point.term, $0) < (readings[$1].point.index, readings[$1].point.term, $1)
        }
        return Array(order.map { readings[$0] }.drop { $0.kind != .entry })
    }
}

/// A stretch of a timeline in which its wall times are those of one steady clock. A time names a point only within such a period.
struct ClockPeriod: Sendable {
    /// The clocks of two members may differ by this much and still count as one.
    static let skewMs: Int64 = 5_000
    /// Times that advance by this much more than the log's mean an outage or a clock that is ahead. The archive cannot tell which.
    private static let longestSilenceMs: Int64 = 60_000

    let first: ArchivePoint
    /// The first entry that this clock dates.
    let firstDated: Index
    /// Its clock may have dated entries from this time on. Names give only the ends of segments, so `first` comes later.
    private(set) var earliestMs: UInt64
    private(set) var last: ArchivePoint
    private(set) var times: ClosedRange<UInt64>
    private(set) var idleMarks: [ArchivePoint] = []
    /// The writer saw its clock jump after `last`.
    private(set) var endsWithStep = false
    /// The start of the next period.
    private(set) var next: ArchivePoint?
    /// One of each segment and base, and both ends.
    private var points: [ArchivePoint] = []

    private init(_ reading: WallReading) {
        first = reading.point
        firstDated = reading.kind == .afterStep ? first.index.next : first.index
        earliestMs = first.wallMs
        last = first
        times = first.wallMs...first.wallMs
        add(reading)
    }

    private mutating func add(_ reading: WallReading) {
        last = reading.point
        times = times.lowerBound...max(times.upperBound, last.wallMs)
        endsWithStep = reading.kind == .beforeStep
        points.append(last)
        if reading.kind == .idleMark { idleMarks.append(last) }
    }

    static func all(of readings: [WallReading]) -> [ClockPeriod] {
        let setBacks = zip(readings, readings.dropFirst()).filter { $0.point.wallMs.minus($1.point.wallMs) > skewMs }
        let wrongTimes = setBacks.flatMap { [$0.point.wallMs, $1.point.wallMs] }
        var periods: [ClockPeriod] = []
        var logMs: UInt64 = 0
        for (place, reading) in readings.enumerated() {
            let loggedBeforeMs = logMs
            let loggedMs = max(reading.point.logMs, logMs) - logMs
            logMs += loggedMs
            if periods.last?.continues(with: reading, loggedMs: loggedMs, wrongTimes: wrongTimes) == true {
                periods[periods.count - 1].add(reading)
                continue
            }
            var period = ClockPeriod(reading)
            if periods.isEmpty {
                // The first base is dated after its entries, and this clock showed the moments before it too.
                period.earliestMs = period.earliestMs.shifted(by: -skewMs)
            } else {
                periods[periods.count - 1].next = reading.point
                // A step has no log time, but the next entry's is no earlier.
                let nextLogMs = readings[place...].first { $0.kind == .entry }?.point.logMs ?? logMs
                if reading.kind != .afterStep { period.earliestMs = period.earliestMs.shifted(by: min(0, loggedBeforeMs.minus(nextLogMs))) }
            }
            periods.append(period)
        }
        return periods
    }

    /// `loggedMs`: by how much the log's time has advanced since `last`. `wrongTimes`: from and to which a clock was set back.
    private func continues(with reading: WallReading, loggedMs: UInt64, wrongTimes: [UInt64]) -> Bool {
        let point = reading.point
        guard reading.kind != .afterStep, times.upperBound.minus(point.wallMs) <= Self.skewMs else { return false }
        // Within a term the writer records its steps, so time that the log has skipped was idle.
        let mayBeIdle = reading.kind != .entry || loggedMs >= EntryDates.longestStepMs
        if point.term == last.term, mayBeIdle { return true }
        let unloggedMs = point.wallMs.minus(last.wallMs) &- Int64(clamping: loggedMs)
        guard unloggedMs > Self.skewMs else { return true }
        return unloggedMs <= Self.longestSilenceMs && !wrongTimes.contains { last.wallMs < $0 && $0 < point.wallMs }
    }

    /// Whether the time of an entry from `firstDated` on is by this period's clock.
    func dates(_ index: Index, wallMs: UInt64) -> Bool {
        index <= last.index && times.lowerBound.minus(wallMs) <= Self.skewMs && wallMs.minus(times.upperBound) <= Self.skewMs
    }

    /// Whether the entry had been applied at `timeMs`, which is not before this period.
    func hasPassed(_ point: ArchivePoint, at timeMs: UInt64) -> Bool {
        point.index <= first.index || point.wallMs <= timeMs && dates(point.index, wallMs: point.wallMs)
    }

    /// Whether its clock may have shown that time before its first reading.
    func mayBegin(by timeMs: UInt64) -> Bool { earliestMs <= timeMs && timeMs < first.wallMs }

    /// For a refusal: the last known point by that time.
    func point(at timeMs: UInt64) -> ArchivePoint { points.last { $0.wallMs <= timeMs } ?? first }
}

extension Archive {
    /// `catalog` is whole. Steps are listed after it, because each is stored before the objects that follow it.
    func clockPeriods(of catalog: Catalog) throws(ArchiveError) -> [ClockPeriod] {
        guard let end = catalog.end?.index else { return [] }
        let idleMarks = try objects(.idleMark, of: catalog.timeline, through: end)
        let steps = try clockSteps(of: catalog.timeline).filter { $0.index <= end }
        return ClockPeriod.all(of: WallReading.all(of: catalog.bases + catalog.chain, idleMarks: idleMarks, steps: steps))
    }

    /// Omits what lies before the base that a restore to the target starts from.
    func catalog(of timeline: Timeline, for target: RestoreTarget) throws(ArchiveError) -> Catalog {
        guard case .time(let ms) = target else { return try catalog(of: timeline, from: target.isNotBefore) }
        var whole = try catalog(of: timeline)
        let periods = try clockPeriods(of: whole)
        guard periods.count > 1 else { return whole.starting { target.isNotBefore($0) } }
        let begun = periods.map(\.times).places(thatBeginBy: ms).map { periods[$0] }
        // The last period goes on, and its newest writes may not be archived yet.
        let silenceMs = timeline.keyID == cipher?.keyID ? try claim(of: timeline)?.silenceMs ?? 0 : 0
        let holders = begun.filter { ms.minus($0.times.upperBound) <= ($0.next == nil ? Int64(clamping: silenceMs) : 0) }
        whole.period = holders.first ?? begun.max { $0.times.upperBound < $1.times.upperBound }
        let rivals = periods.filter { $0.mayBegin(by: ms) && $0.firstDated < holders.first?.firstDated ?? 0 } + holders
        if rivals.count > 1 {
            let points = rivals.map { "\($0.point(at: ms))" }.joined(separator: " and ")
            whole.doubt = "\(target) is ambiguous in \(timeline): a wall clock was set back. The nearest points are \(points)"
        } else if whole.period == nil {
            whole.doubt = "\(target) is before the start of the archive. The earliest point is \(periods[0].first)"
        }
        return whole.starting { [whole] in whole.hasPassed($0, at: target) }
    }
}
