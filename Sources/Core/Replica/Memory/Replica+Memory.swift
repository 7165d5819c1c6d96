import Consensus
import Base
import Keyspace

// A version that answers a `freeze` counts against the member's memory from then on, under the id of that request. Its holder must
// release it, or let go of it when `ReplicaEffects.endedReaders` names it.
extension Replica {
    public var memoryStatus: MemoryStatus { memory.status }

    /// The memory budget has changed. Takes the limits that follow from it.
    public mutating func resize(to limits: ReplicaLimits, _ parameters: Parameters) {
        (core.limits.memoryBytes, core.limits.retainedBytes) = (limits.memoryBytes, limits.retainedBytes)
        (core.limits.quota, core.limits.largerQuota) = (limits.quota, limits.largerQuota)
        (core.limits.installBytes, core.limits.compaction.storeBytes) = (limits.installBytes, limits.compaction.storeBytes)
        core.raft.resizeBuffers(to: parameters)
        memory.bounds = MemoryBounds(budget: limits.memoryBytes)
        compactor.follow(core.limits.compaction, now: core.now)
        upkeep.isDirty = true
    }

    /// The holder has narrowed its version to these keys.
    public mutating func narrowVersion(_ id: RequestID, to keys: KeyRange, keepsHistory: Bool) {
        memory.pins.narrow(.reader(id), to: keys, keepsHistory: keepsHistory)
    }

    /// The holder has sent another piece of it.
    public mutating func noteProgress(ofVersion id: RequestID, at now: Instant) {
        memory.pins.updateProgress(of: id) { $0.advance(at: now) }
    }

    public mutating func releaseVersion(_ id: RequestID) { memory.pins.remove(.reader(id)) }

    package func recordsRetained(by version: FrozenKeyspace) -> [Replacement] { core.keyspace.recordsRetained(by: version) }
    /// The replaced records that a reader's version counts as retained.
    package func retainedRecordBytes(of id: RequestID) -> Int { memory.pins.recordBytes(of: .reader(id)) }
    /// The same for the snapshot that is being encoded.
    package var retainedRecordBytesOfSnapshot: Int { memory.pins.recordBytes(of: .snapshot(snapshotter.frozenIndexes.encoding)) }
}
