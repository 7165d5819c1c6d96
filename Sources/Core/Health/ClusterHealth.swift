/// One member's verdict on its cluster: see `Health` in cluster.proto. `HealthCheck` computes it.
public struct ClusterHealth: Equatable, Sendable {
    public enum Level: UInt32, Sendable, CaseIterable {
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

    /// The names travel, so they never change.
    public enum Condition: String, Sendable {
        /// The verdict comes from a later release, or from an observer.
        case other
        case healthy, degraded, removed, rival
        /// It ends by itself.
        case electing
        case noMajority = "no_majority"
        case writesStalled = "writes_stalled"
        case diskFull = "disk_full"
        case storeFull = "store_full"
        case lossyLink = "lossy_link"
        case archiveDiffers = "archive_differs"
        case archiveFailing = "archive_failing"
        case archiveBehind = "archive_behind"
        case mirrorStopped = "mirror_stopped"
        case slowMember = "slow_member"
        case heldMembers = "held_members"
        case accessDiffers = "access_differs"
        case unprotected
        case certificateExpiring = "certificate_expiring"

        var title: String {
            switch self {
            case .other: ""
            case .healthy: "Healthy"
            case .degraded: "Degraded"
            case .removed: "Removed"
            case .rival: "Rival cluster"
            case .electing: "Electing"
            case .noMajority: "No majority"
            case .writesStalled: "Writes stalled"
            case .diskFull: "Disk full"
            case .storeFull: "Store full"
            case .lossyLink: "Lossy link"
            case .archiveDiffers: "Archive settings differ"
            case .archiveFailing: "Archive failing"
            case .archiveBehind: "Archive behind"
            case .mirrorStopped: "Mirror stopped"
            case .slowMember: "Slow member"
            case .heldMembers: "Held members"
            case .accessDiffers: "Access settings differ"
            case .unprotected: "Unprotected"
            case .certificateExpiring: "Certificate expiring"
            }
        }
    }

    /// A leader knows most, but only a follower knows some of its own problems. The numbers travel, so they never change.
    enum Priority: UInt32 {
        case removed = 10
        case leaderless = 20
        case leaderlessWithOwnProblem = 25
        case follower = 30
        case healthyLeader = 40
        case accessProblem = 45
        case ownProblem = 50
        case leader = 60
        case rival = 70
    }

    static let recoveryManual = "docs/operate/recovery.md"

    public var level: Level
    public var condition = Condition.other
    /// A short name for the condition, such as "No majority".
    public var title: String
    public var reason: String
    /// What still works, and what to do. A step of kind `rebuild` only refers to the manual.
    public var steps: [Diagnosis.Step]
    /// Among several members' verdicts, the one with the highest priority counts, and then the one from the newest term.
    public var priority: UInt32

    /// The steps as one paragraph.
    public var advice: String { steps.paragraph }

    public init(_ level: Level, title: String, reason: String, advice: String, priority: UInt32 = 0) {
        self.level = level
        self.title = title
        self.reason = reason
        steps = [.other(advice)]
        self.priority = priority
    }

    init(_ level: Level, _ condition: Condition, _ reason: String, _ steps: [Diagnosis.Step], _ priority: Priority) {
        self.level = level
        self.condition = condition
        title = condition.title
        self.reason = reason
        self.steps = steps
        self.priority = priority.rawValue
    }

    static func rival(_ reason: String, isDown: Bool) -> ClusterHealth {
        let steps: [Diagnosis.Step] = [
            .other("If both clusters serve, their clients see different data."),
            .init(.backUp, text: "Back up both before you choose: see \(recoveryManual)."),
        ]
        return ClusterHealth(isDown ? .down : .degraded, .rival, reason, steps, .rival)
    }
}
