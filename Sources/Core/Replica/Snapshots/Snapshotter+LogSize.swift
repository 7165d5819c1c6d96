import Base
import Consensus
import Keyspace
import Storage

// How long the log may become (docs/internals/decisions/storage.md).
extension Snapshotter {
    func storeSize(_ core: borrowing ReplicaCore) -> StoreSize {
        StoreSize(bytes: core.keyspace.snapshotBytes + max(0, core.snapshotBytes - lastEstimate), historyBytes: core.keyspace.pastBytes)
    }

    /// A compaction or deletion lowers it at once, and so starts a snapshot when that is cheapest.
    func budget(_ core: borrowing ReplicaCore) -> LogBudget { budget(for: storeSize(core), core) }

    /// The budget before the store shrank. It leaves time for the leader's mark to arrive, and for the snapshot to be paced.
    func lenientBudget(_ core: borrowing ReplicaCore) -> LogBudget {
        let (current, earlier) = (budget(core), budget(for: largestStore, core))
        return earlier.allowed > current.allowed ? earlier : current
    }

    private func budget(for store: StoreSize, _ core: borrowing ReplicaCore) -> LogBudget {
        LogBudget(
            store: store, lastSnapshot: core.snapshotBytes, segment: core.storage.usualSegmentBytes, diskRoom: core.storage.diskRoomBytes,
            core.limits)
    }

    /// How far `Keyspace.bytesWritten` may advance while a frozen version keeps alive what those writes replace.
    func pinnableBytes(_ core: borrowing ReplicaCore) -> Int {
        MemoryBounds.pinnableBytes(budget: core.limits.memoryBytes, inUse: max(core.memoryInUse, core.keyspace.space.storeBytes))
    }

    /// Writes must wait for the snapshot. If the log took its room, no snapshot could ever be written, and the log never be cut.
    func isShortOfRoom(_ core: borrowing ReplicaCore) -> Bool {
        guard core.storage.isWritingSnapshot, let bytes = snapshotting?.pace.bytes else { return false }
        return core.storage.wouldLogCrowdOut(snapshotOf: bytes)
    }

    /// Whether a snapshot taken now would let whole segments go.
    func logWorthGivingBack(_ core: borrowing ReplicaCore) -> Bool { core.storage.logBytesSinceSnapshot > core.storage.usualSegmentBytes }

    /// The log that is kept for members that lag. A member with a hung disk lags for ever, and must not fill this disk.
    func keptLogBytesForOthers(times factor: Int = 1, _ core: borrowing ReplicaCore) -> Int {
        min(factor * max(core.limits.keptLogBytesForOthers, core.snapshotBytes), (core.storage.diskRoomBytes ?? .max) / 4)
    }

    /// Whether the log is so long that this member begins a snapshot without waiting for a mark: it is alone, its disk is smaller
    /// than the leader's, or the leader is of an earlier version.
    func isSnapshotDue(_ core: borrowing ReplicaCore) -> Bool {
        let bytes = core.storage.logBytesSinceSnapshot
        guard core.hasOtherMembers else { return bytes >= budget(core).start || isSnapshotDueByWork(core) }
        let budget = lenientBudget(core)
        return !isMarkUnderWay(core) && bytes >= budget.start + budget.allowed / 8
    }

    /// Whether a restart would take long to apply the log. A few bytes of it can ask for much work.
    func isReplayLong(_ core: borrowing ReplicaCore) -> Bool {
        core.effort - effortInSnapshot >= max(core.limits.snapshotAfterWork, core.snapshotBytes / 8)
    }

    /// Such a snapshot only saves time, so it needs ample room on all disks: one that fails costs the past (`relieveDisks`).
    func isSnapshotDueByWork(_ core: borrowing ReplicaCore) -> Bool {
        isReplayLong(core) && core.raft.leastDiskRoom / 2 > storeSize(core).bytes + core.storage.logBytesSinceSnapshot
    }

    /// When the next piece of a snapshot is handed out though nothing is written.
    func nextSnapshotPiece(_ core: borrowing ReplicaCore) -> Instant {
        guard let current = snapshotting, current.rest != nil else { return .never }
        guard current.pace.timeWithoutWrites < core.limits.snapshotQuiet, !core.isShortOfMemory else { return current.pace.lastPiece }
        let haste = UInt64(max(1, current.pace.bytes / core.limits.longSnapshotBytes))
        return current.pace.lastPiece + Interval(nanoseconds: core.limits.snapshotPause.nanoseconds / haste)
    }
}
