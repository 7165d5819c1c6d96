import Base
import Consensus
import Node
import Replica
import Storage

/// One thing that is wrong for a whole run, while all else works. A storm can only check safety; these runs check that clients do not
/// suffer.
enum Ailment: CaseIterable {
    case slowLeader, slowFollower, hungLeader, hungFollower, starvedLeader
    /// Leadership must stay, and every member be ready.
    case allDisksSlow
    /// The leader changes more often than leases end.
    case restlessLeaders
    /// Large messages to the leader are lost, and only one follower has any to send.
    case lossyLeader
    /// Large messages from one follower are lost. Leadership must stay.
    case lossyFollower
    /// One long entry follows another, and a follower applies them too slowly.
    case laggingFollower
    /// All members are far apart. However many clients write at the leader, each waits for one round trip.
    case distance

    static let duration = Interval.seconds(18)
    static let onset: UInt64 = 2_000_000_000
}

extension Plan {
    /// With room in all limits, so that none of them delays a client.
    mutating func add(_ ailment: Ailment) {
        self.ailment = ailment
        oldLevel = nil
        let usual = Parameters()
        (parameters.maxInflightBytes, parameters.maxBatchBytes) = (usual.maxInflightBytes, usual.maxBatchBytes)
        (parameters.tailBytes, parameters.maxUnappliedBytes, parameters.savesWakeups) = (usual.tailBytes, usual.maxUnappliedBytes, true)
        (storageLimits.maxFrameBytes, storageLimits.segmentBytes, storageLimits.leastSegmentBytes) = (64 << 10, 256 << 10, 256 << 10)
        (replicaLimits.maxRequests, replicaLimits.keptLogBytesForOthers, replicaLimits.keptEntries) = (1_024, 1 << 40, 300)
        nodeLimits.scheduler = SchedulerLimits()
        (workload.transferEvery, workload.hasSideClients) = (0, ailment == .restlessLeaders)
        guard ailment == .distance else { return }
        parameters.electionTimeout = usual.electionTimeout
        parameters.maxInflightMessages = usual.maxInflightMessages
        parameters.maxPartialBatches = usual.maxPartialBatches
        parameters.maxUncommittedBytes = usual.maxUncommittedBytes
        replicaLimits.proposeBytesPerTurn = ReplicaLimits().proposeBytesPerTurn
    }
}
