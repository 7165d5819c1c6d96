public import Base

/// The classes of requests. Each has its own share of the member, so overload in one class does not use up another's.
public enum RequestClass: String, Sendable, CaseIterable {
    /// The member's own requests, and changes of members or leadership. They never wait.
    case system
    /// Keep-alives, unlocks and probes.
    case liveness
    case normal
    /// Large reads, costly writes, and reads of the log.
    case bulk
}

/// The scheduler's metrics. Counters run from the start of the process.
public struct AdmissionStatistics: Sendable, Equatable {
    public struct Counts: Sendable, Equatable {
        /// Requests that wait now.
        public var depth = 0
        /// Waits that have ended, and their total time.
        public var delayed = 0
        public var waited = Interval.zero
        public var refusals = 0

        /// Days of overload add up to more than an `Interval` holds. The sum then wraps, as a counter does at a restart.
        mutating func add(wait: Interval) { waited = Interval(nanoseconds: waited.nanoseconds &+ wait.nanoseconds) }
    }

    private var counts: [RequestClass: Counts] = [:]
    /// Writes that were proposed again with a larger allowance.
    public var allowanceRetries = 0

    public init() {}

    public internal(set) subscript(requestClass: RequestClass) -> Counts {
        get { counts[requestClass] ?? Counts() }
        set { counts[requestClass] = newValue }
    }
}
