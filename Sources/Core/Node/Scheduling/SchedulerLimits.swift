import Admission
import Replica

/// The sizes of the scheduler's lanes (docs/operate/overload.md). Work is in the unit of `Keyspace.work`.
public struct SchedulerLimits: Sendable {
    /// Work of large writes in the log at a time. Small writes have half as much for themselves.
    public var workInLog = 2 * CostlyWrite.mostWork
    /// From this much work on a write counts towards `workInLog`: a transaction of four writes. It is also the least allowance.
    public var leastWork = 100
    /// An allowance exceeds the estimate, since the store may grow before the write is applied.
    public var allowancePercent = 200
    /// Costly requests that may wait in one lane. Their connections may all close in one turn, and each call then takes up to 15 µs.
    public var mostWaiting = 10_000

    public init() {}

    func limits(of lane: Lane, beside replica: ReplicaLimits) -> Lane.Limits {
        let (count, bytes, work) = (replica.maxRequests, replica.maxRequestBytes, replica.workPerTurn)
        func cheap(_ capacity: Int, quantum: Int, mostWaiting: Int) -> Lane.Limits {
            Lane.Limits(capacity: capacity, quantum: quantum, mostWaiting: mostWaiting, mostWaitingBytes: bytes)
        }
        func costly(_ capacity: Int, quantum: Int = 1) -> Lane.Limits {
            Lane.Limits(capacity: capacity, quantum: quantum, mostWaiting: mostWaiting, mostWaitingBytes: 4 * bytes)
        }
        return switch lane {
        case .liveness: cheap(bytes / 8, quantum: replica.bytesPerRequest, mostWaiting: 2 * count)
        case .requests: cheap(bytes, quantum: max(replica.bytesPerRequest, bytes / 1_024), mostWaiting: count)
        case .smallWrites: costly(workInLog / 2, quantum: CostlyWrite.mostSmallWork)
        case .largeWrites: costly(workInLog, quantum: workInLog / 8)
        case .lookups, .reads, .judging: cheap(work, quantum: work / 8, mostWaiting: count)
        case .longReads: costly(work, quantum: work / 8)
        case .mirror, .passwords: costly(1)
        case .logReads, .codec: costly(4)
        case .scans: costly(8)
        }
    }
}

extension ReplicaLimits {
    /// What a request in flight counts beside its own bytes. So one capacity bounds both their number and their size.
    var bytesPerRequest: Int { (maxRequestBytes + maxRequests - 1) / maxRequests }
}
