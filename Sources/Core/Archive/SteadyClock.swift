import Base

/// A member's wall clock with its steps taken out. The monotonic clock reveals them, because both clocks run at one rate otherwise.
/// *Steady time* starts as the wall time, and never jumps by more than `toleranceMs`.
struct SteadyClock: Sendable {
    struct Step: Sendable {
        /// Counts from 1.
        let number: UInt64
        /// The last applied entry, its revision, and the steady time at which it was applied.
        let applied: AppliedTimes.Mark
        /// The steady times of the two readings between which the clock stepped.
        let between: ClosedRange<UInt64>
        /// Wall time minus steady time.
        let shiftBeforeMs: Int64
        let shiftAfterMs: Int64
    }

    static let toleranceMs: UInt64 = 1_000
    static let mostSteps = 64

    private(set) var steps: [Step] = []
    private var first: UInt64 = 0
    private var last: (now: Instant, steadyMs: UInt64)?

    private var shiftMs: Int64 { steps.last?.shiftAfterMs ?? 0 }

    /// Returns the steady time.
    mutating func read(_ moment: Archiver.Moment, applied: AppliedTimes.Mark?) -> UInt64 {
        if let last, hasStepped(by: moment) {
            let expectedMs = steadyMs(at: moment.now)
            steps.append(
                Step(
                    number: (steps.last?.number ?? 0) + 1, applied: applied ?? .init(index: 0, revision: 0, wallMs: 0),
                    between: last.steadyMs...max(last.steadyMs, expectedMs), shiftBeforeMs: shiftMs,
                    shiftAfterMs: moment.wallMs.minus(expectedMs)))
        }
        let steadyMs = moment.wallMs.shifted(by: 0 &- shiftMs)
        if last == nil { first = steadyMs }
        last = (moment.now, steadyMs)
        return steadyMs
    }

    /// Forgets a step if there are too many. Returns the last entry whose time can no longer be converted.
    mutating func trim() -> Index? {
        guard steps.count > Self.mostSteps else { return nil }
        first = steps[0].between.lowerBound
        return steps.removeFirst().applied.index
    }

    /// Whether the wall clock has stepped since it was last read.
    func hasStepped(by moment: Archiver.Moment) -> Bool {
        last != nil && moment.wallMs.minus(wallMs(at: moment.now)).magnitude > Self.toleranceMs
    }

    func steadyMs(at now: Instant) -> UInt64 {
        guard let last else { return 0 }
        return last.steadyMs.shifted(by: now.nanoseconds.minus(last.now.nanoseconds) / 1_000_000)
    }

    /// The wall time at that instant, by the clock as it was set when it was last read.
    func wallMs(at now: Instant) -> UInt64 { steadyMs(at: now).shifted(by: shiftMs) }

    /// Converts a steady time by the clock as it was set when the entry was applied. 0 and `max` stand for no time.
    func wallMs(_ steadyMs: UInt64, of index: Index) -> UInt64 {
        guard steadyMs != 0, steadyMs != .max else { return steadyMs }
        return steadyMs.shifted(by: steps.first { index <= $0.applied.index }?.shiftBeforeMs ?? shiftMs)
    }

    /// The steady times at which the wall clock showed `wallMs`, or will show it by `endMs`.
    func steadyTimes(of wallMs: UInt64, through endMs: UInt64) -> [UInt64] {
        let shifts = steps.map(\.shiftBeforeMs) + [shiftMs]
        let starts = [first] + steps.map(\.between.lowerBound)
        let ends = steps.map(\.between.upperBound) + [endMs]
        let periods = shifts.indices.map { starts[$0].shifted(by: shifts[$0])...max(starts[$0], ends[$0]).shifted(by: shifts[$0]) }
        return periods.places(thatBeginBy: wallMs).filter { periods[$0].contains(wallMs) }.map { wallMs.shifted(by: 0 &- shifts[$0]) }
    }
}

extension [ClosedRange<UInt64>] {
    /// Of the periods of a wall clock, in the order in which they passed. A clock that was set back and then forward again has shown
    /// times from before the first period, but nobody means those.
    func places(thatBeginBy wallMs: UInt64) -> [Int] {
        indices.filter { place in
            guard self[place].lowerBound <= wallMs else { return false }
            guard wallMs < self[0].lowerBound, place + 1 < count else { return true }
            let backMs = self[..<place].map(\.upperBound).max()?.minus(self[place].lowerBound) ?? 0
            return self[place + 1].lowerBound.minus(self[place].upperBound) < backMs / 2
        }
    }
}

extension UInt64 {
    func minus(_ other: UInt64) -> Int64 { Int64(truncatingIfNeeded: self &- other) }

    /// Stops at zero.
    func shifted(by change: Int64) -> UInt64 { UInt64(clamping: Int64(truncatingIfNeeded: self) &+ change) }
}
