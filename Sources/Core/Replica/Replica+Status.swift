import Base
import Consensus
import Keyspace
import Storage
import Watch

// What the node and the server may know about a replica.
extension Replica {
    public var id: MemberID { raft.id }
    /// The number of its group in the process.
    public var group: Int { Int(raft.group) }
    public var view: View { raft.view }
    public var configuration: Configuration { raft.configuration }
    public var configurationIndex: Index { raft.configurationIndex }
    public var configurationChanges: Int { raft.configurationChanges }
    public var role: Role { raft.role }
    public var term: Term { raft.term }
    public func leads(in term: Term) -> Bool { raft.role == .leader && raft.term == term }
    public var leader: MemberID? { raft.leader }
    public var heir: MemberID? { raft.heir }
    public var revision: UInt64 { keyspace.revision }
    /// Whether the lease has ended and keys of it are left.
    public func isEnding(lease id: UInt64) -> Bool { keyspace.timeToLive(of: id) == 0 }
    public var space: StoreSpace { keyspace.space }
    /// The quota that this member announces to the others.
    public var ownQuota: Int? { limits.quota }
    public var historyStatus: HistoryStatus { keyspace.historyStatus }
    public var earliestChange: UInt64 { keyspace.earliestChange }
    /// The earliest revision that can be read here.
    public var compactedRevision: UInt64 { keyspace.compactedRevision }
    public var appliedIndex: Index { keyspace.appliedIndex }
    public var bytesWritten: Int { keyspace.bytesWritten }
    /// The cluster's, as far as this member has applied the log.
    public var featureLevel: FeatureLevel { keyspace.featureLevel }
    /// What this member can follow.
    public var highestFeatureLevel: FeatureLevel { limits.featureLevel }
    public var electionTimeout: ClosedRange<Interval> { raft.parameters.electionTimeout }
    /// How many watch its keys.
    public var watcherCount: Int { watchers.count }
    /// How many sessions are open.
    public var sessionCount: Int { keyspace.sessionCount }
    /// The disk has no room for commands and nothing is left to give back, or it has none for the snapshot that this member needs.
    public var isDiskFull: Bool { storage.isFull && !(now < makingRoomUntil && storage.hasRoomInHand) || lacksRoomToCatchUp }
    var lacksRoomToCatchUp: Bool { keyspace.appliedIndex < unfitSnapshot }
    /// The others have committed entries for which this disk has no room.
    public var isLeftBehind: Bool { isDiskFull && raft.lastIndex < max(commitWhenRefused, unfitSnapshot) }
    public var isStalled: Bool { raft.isStalled }
    /// This member has not caught up since it started.
    public var isWarmingUp: Bool { replayEnd != nil }
    public var lagsByHungDisk: Bool { raft.isStalled && raft.isDiskHung }
    /// This member lags because its disk hangs or is full, also while it still tries to make room.
    public var lagsByDisk: Bool { isLeftBehind || raft.isStalled && (raft.isDiskHung || storage.isFull) }
    /// Whether this member learns of changes: it knows a leader, and takes its entries.
    var isFollowing: Bool { raft.leader != nil && !isLeftBehind && !isStalled }
    /// How long ago a leader was heard; zero on a leader, nil when none was since the start.
    public var leaderHeard: Interval? { raft.leaderHeard(before: now) }
    public func leaderHeard(before now: Instant) -> Interval? { raft.leaderHeard(before: now) }
    /// Its log ends before what it acknowledged, as its leader has said.
    public var hasLostEntries: Bool { raft.hasLostEntries }
    public var lostThrough: Index { raft.lostThrough }
    /// Members that were removed and that this leader still speaks to.
    public var departing: [MemberID] { raft.departing }
    /// Whether a committed configuration has taken this member out.
    public var isRemoved: Bool { raft.isRemoved }
    /// Whether a committed configuration has taken a member out for good.
    public func hasRemoved(_ member: MemberID) -> Bool { raft.hasRemoved(member) }

    /// For metrics. Unlike `view`, these allocate nothing.
    public var logEnds: (last: Index, committed: Index) { (raft.lastIndex, raft.commitIndex) }
    public var storeCounts: (keys: Int, leases: Int) { (keyspace.count, keyspace.leaseCount) }
}
