import Admission
import Base
import EventLoop
import GRPC

/// What a member has measured since it started, beyond `MemberReport`. docs/operate/monitoring.md says what each figure means.
public struct Measurements: Sendable {
    /// By gRPC method or HTTP route.
    public var requests: [String: CallDurations]
    public var refusals: [(reason: String, count: UInt64)]
    public var turns: Durations
    public var turnWork: Durations
    public var syncs: Durations
    /// For how long the present write of the log has been running.
    public var pendingSync: Interval
    public var commits: Durations
    public var applies: Durations
    public var roundTrips: [(peer: String, durations: Durations)]
    public var diskQueues: [(lane: String, count: Int)]
    public var connections: Int
    public var unsentBytes: Int
    public var store: (keys: Int, leases: Int)
    public var sessions: Int
    public var memoryBudget: Int
    public var admission: AdmissionStatistics
    /// Nil without traces.
    public var spans: (exported: Int, dropped: Int)?
}

/// A request that the gateway has answered. Its route is one of a fixed set.
public typealias AnsweredRoute = (method: String, route: String, status: Int, code: StatusCode, time: Range<Instant>)
