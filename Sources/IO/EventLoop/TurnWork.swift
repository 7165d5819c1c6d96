import Base

/// The processor time of a loop's turns. Reading a thread's clock is a system call, so short turns are counted by the wall clock.
public struct TurnWork {
    private static let shortTurn = Interval.milliseconds(1)
    /// Short turns include time without a processor. This bounds how much of it the next long turn is credited with.
    private static let mostUnsampled = Interval.milliseconds(4)

    public private(set) var durations = Durations()
    private var counted = Instant.zero
    private var sampled = Instant.zero
    /// Since `DelayGauge` last looked. Short turns may be missing.
    var longest = Interval.zero

    mutating func note(turnOf time: Interval) {
        guard time > Self.shortTurn || counted - sampled > Self.mostUnsampled else {
            counted = counted + time
            return durations.note(time)
        }
        let now = threadTime()
        let work = time > Self.shortTurn ? min(time, max(now, counted) - counted) : time
        durations.note(work)
        longest = max(longest, work)
        (counted, sampled) = (now, now)
    }
}
