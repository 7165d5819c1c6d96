/// One member's verdict on its cluster: see `Health` in cluster.proto. `HealthCheck` computes it.
public struct ClusterHealth: Equatable, Sendable {
    public enum Level: UInt32, Sendable {
        case unknown, healthy, degraded, down

        public var name: String {
            switch self {
            case .unknown: "unknown"
            case .healthy: "healthy"
            case .degraded: "degraded"
            case .down: "down"
            }
        }
    }

    public var level: Level
    /// A short name for the condition, such as "No majority".
    public var title: String
    public var reason: String
    /// What still works, and the next step.
    public var advice: String
    /// Among several members' verdicts, the one with the highest priority counts, and then the one from the newest term.
    public var priority: UInt32

    public init(_ level: Level, title: String, reason: String, advice: String, priority: UInt32 = 0) {
        self.level = level
        self.title = title
        self.reason = reason
        self.advice = advice
        self.priority = priority
    }
}
