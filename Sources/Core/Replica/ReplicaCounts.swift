import Consensus
import Keyspace
import Watch

/// Figures for metrics. No decision depends on them.
public struct ReplicaCounts: Sendable {
    public let lateHeartbeats: Int
    public let failedReadRounds: Int
    public let leaseRenewals: Int
    public let unsyncedWatchers: Int
    public let pendingEvents: Int
    /// See `RebuildMeter`.
    public let historyBytes: (rebuilt: Int, charged: Int)
}

extension Replica {
    public var counts: ReplicaCounts {
        ReplicaCounts(
            lateHeartbeats: core.raft.lateHeartbeats, failedReadRounds: reads.failedRounds, leaseRenewals: leases.renewals,
            unsyncedWatchers: watchers.unsyncedCount, pendingEvents: watchers.pendingEvents, historyBytes: core.keyspace.rebuilds.bytes)
    }
}
