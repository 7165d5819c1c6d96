import Admission
import Base
import Consensus
import Keyspace
import Node
import Replica
import Storage
import Watch

/// One client sends every member more of each kind of request than it can serve. Two bystanders must not suffer from that: one keeps a
/// lease alive, the other writes a key and watches it.
struct Flood {
    /// The flooder has many connections. The lease's holder shares its host, as behind a proxy.
    static func flooder(_ connection: UInt64) -> Flow { Flow(tenant: 200, connection: connection) }
    static let holder = Flow(tenant: 200, connection: 1_000)
    static let writer = Flow(tenant: 201, connection: 1_001)

    static let lease: UInt64 = 77
    static let key: Bytes = "watched"
    /// The writer has one watch for the whole run, and now and then one that reads the history. The others are the flooder's.
    static let standingWatch: WatchID = 1
    static let lateWatch: WatchID = 2
    static let flooderWatches = (10..<210).map { WatchID($0) }

    /// The member that the bystanders use.
    let member: Int
    /// Nil until the lease is granted. Then the flood begins.
    var round: Int?
    /// When the standing watch last heard of a write.
    var heardAt: UInt64 = 0
    /// Messages to the flooder since the late watch began; nil once that has caught up.
    var overtakings: Int?
}

extension Plan {
    /// Slow syncs and small lanes, so that a few hundred requests are an overload.
    mutating func addFlood() {
        hasFlood = true
        oldLevel = nil
        (workload.hasSideClients, workload.transferEvery) = (false, 0)
        (syncsTake, calm, history) = (.milliseconds(30), .seconds(16), HistoryLimits())
        storageLimits.maxFrameBytes = 8 << 10
        (replicaLimits.maxRequests, replicaLimits.maxRequestBytes, replicaLimits.proposeBytesPerTurn) = (32, 64 << 10, 16 << 10)
        (replicaLimits.workPerTurn, replicaLimits.longRead, replicaLimits.watch.bytesPerTurn) = (100, 10, 1 << 10)
        replicaLimits.snapshotLogBytes = 1 << 40
        nodeLimits.scheduler.mostWaiting = 32
        (parameters.maxBatchBytes, parameters.maxInflightBytes, parameters.maxUncommittedBytes) = (16 << 10, 64 << 10, 64 << 10)
    }
}
