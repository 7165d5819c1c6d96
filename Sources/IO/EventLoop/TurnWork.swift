import Base

/// The processor time of a loop's turns. Turns within the histogram's first bucket are counted by the wall clock, which saves a system call.
public struct TurnWork {
    public private(set) var durations = Durations()
    private var counted = Instant.zero

    mutating func note(turnOf time: Interval) {
        guard time > Durations.bounds[0] else {
            counted = counted + time
            return durations.note(time)
        }
        let now = threadTime()
        durations.note(min(time, max(now, counted) - counted))
        counted = now
    }
}
