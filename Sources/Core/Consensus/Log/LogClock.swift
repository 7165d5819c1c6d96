import Base

/// What time it is in the log: what entries bear and the state machine goes by. It begins as the first leader's wall clock and goes on
/// by the leaders' monotonic ones, so a wrong wall clock moves nothing, and from one entry to the next by `longestStep` at most: time
/// in which nothing could be committed ends nobody's session.
///
/// Invariant: `ms` never falls.
struct LogClock: Sendable {
    /// The time of the last entry in the log, in milliseconds since 1970; 0 before the first.
    private(set) var ms: UInt64
    /// When it was that time in the log.
    private var since: Instant

    static let longestStep = Interval.seconds(60)

    init(_ ms: UInt64, now: Instant) {
        self.ms = ms
        since = now
    }

    /// The time of an entry that is proposed now.
    mutating func read(at now: Instant, wallMs: UInt64) -> UInt64 {
        guard ms > 0 else {
            advance(to: wallMs, at: now)
            return ms
        }
        let elapsed = min(now - since, Self.longestStep)
        let step = elapsed.nanoseconds / 1_000_000
        // What is less than a millisecond counts for the next entry.
        since = elapsed < Self.longestStep ? since + .milliseconds(step) : now
        ms += min(step, .max - ms)
        return ms
    }

    /// Ignores a time that is not later than the clock's.
    mutating func advance(to time: UInt64, at now: Instant) {
        guard time > ms else { return }
        ms = time
        since = now
    }

    /// How long ago it was `time` in the log.
    func age(of time: UInt64, at now: Instant) -> Interval { .milliseconds(ms - min(ms, time)) + (now - since) }

    /// When an entry is due that brings the log's time to `time`, or as far as one may.
    func instant(of time: UInt64) -> Instant {
        since + min(.milliseconds(time > ms ? time - ms : 0), Self.longestStep)
    }
}
