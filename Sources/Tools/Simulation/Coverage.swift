/// Which fault met which members: how often each kind found one in each standing.
public struct Coverage: Sendable, Equatable {
    /// What a member was doing when a fault met it. Several may hold at once.
    public enum Standing: UInt8, Sendable, CaseIterable {
        /// No process, or one that stays out for good.
        case down
        /// Stopped by another fault, with the process there.
        case paused
        /// A snapshot of another member comes in.
        case installing
        case leader
        /// Leads, and has not yet committed an entry of its own term: what it may commit is not settled (3.6.2).
        case newLeader
        case candidate
        case preCandidate
        /// Has the log and no vote.
        case learner
        /// Started again: it has a log, and has not yet heard what of it is committed.
        case recovering
        /// Its keyspace is being written, or a file of its own read.
        case snapshotting
        /// Knows no leader of its term.
        case leaderless
        /// Follows, and lacks entries that are committed.
        case behind
        /// Follows as a voter, and has all that is committed.
        case follower
        /// `Start` is at work, with or without a repair.
        case starting, repairing
        /// Leads, and hands over or has an uncommitted configuration.
        case handingOver, changingMembers
        /// A learner that gets its vote once it has caught up.
        case joining
        /// Another thread applies an entry.
        case longEntry
        /// Its last step dropped history.
        case compacting
        case shortOfMemory, diskFull
    }

    private var meetings = [Int](repeating: 0, count: Fault.Kind.allCases.count * Standing.allCases.count)

    public init() {}

    private static func place(_ fault: Fault.Kind, _ standing: Standing) -> Int {
        Int(fault.rawValue) * Standing.allCases.count + Int(standing.rawValue)
    }

    mutating func met(_ fault: Fault.Kind, _ standing: Standing) {
        meetings[Self.place(fault, standing)] += 1
    }

    public func count(of fault: Fault.Kind, meeting standing: Standing) -> Int {
        meetings[Self.place(fault, standing)]
    }

    /// A fault of a process or its disk does nothing to a member that is down. One that names no member meets all of them.
    public static func canOccur(_ fault: Fault.Kind, meeting standing: Standing) -> Bool {
        standing != .down || !fault.needsProcess
    }

    /// The pairs that can occur, and have not.
    public var gaps: [(fault: Fault.Kind, standing: Standing)] {
        Fault.Kind.allCases.flatMap { fault in
            Standing.allCases.filter { Self.canOccur(fault, meeting: $0) && count(of: fault, meeting: $0) == 0 }.map { (fault, $0) }
        }
    }

    /// What several runs met.
    public mutating func add(_ other: Coverage) {
        for place in meetings.indices { meetings[place] += other.meetings[place] }
    }
}
