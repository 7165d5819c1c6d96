import Base
import Consensus
import Keyspace
import Storage

// How long the log may become (docs/internals/decisions/storage.md).
extension Snapshotter {
    /// Two snapshots, S of the old state and S + f L of the one to come, the log L between them and what else there is of it
    /// (R) are to take no more than p (S + f L), where f is the part of the log that made new keys:
    /// L <= ((p - 2) S - R) / (1 - (p - 1) f). A store that only grows takes no more with a long log than without; a restart
    /// has to read it, though. A small store may have more than p times its size: D - q (S + f L), and so
    /// L <= (D - (q + 2) S - R) / (1 + (q + 1) f).
    func allowedLogBytes(_ core: borrowing ReplicaCore) -> Int {
        let most = max(core.limits.snapshotLogBytes, core.limits.growingLogBytes, core.snapshotBytes + pastInSnapshot)
        let rest = 2 * core.snapshotBytes + keptLogBytes(core) + 3 * core.storage.usualSegmentBytes
        let fresh = freshPerMille(core)
        let weight = 1_000 - fresh * (core.limits.diskPercent - 100) / 100
        let large = weight > 0 ? (wantedDiskBytes(core) - rest) / weight * 1_000 : most
        let small = (leastDiskBytes(core) - rest) / (1_000 + fresh * (Self.leastDiskPercent + 100) / 100) * 1_000
        return min(max(core.limits.snapshotLogBytes, min(max(large, small), most)), logBytesThatFit(core))
    }

    /// While the log grows by L, the disk must keep room for the next snapshot beside the last one, of S + f L as above. But a store
    /// has a snapshot for each eighth of its size that is written at most, however little room there is.
    private func logBytesThatFit(_ core: borrowing ReplicaCore) -> Int {
        guard let room = core.storage.diskRoomBytes else { return .max }
        // Overwrites add no key, but their past makes the next snapshot larger.
        let rest =
            core.snapshotBytes + max(0, core.keyspace.pastBytes - pastInSnapshot) + keptLogBytes(core) + 3 * core.storage.usualSegmentBytes
        return max((room - rest) / (1_000 + freshPerMille(core)) * 1_000, core.storage.usualSegmentBytes, core.snapshotBytes / 8)
    }

    /// An estimate: the keys of the last snapshot, the new ones, and the history.
    func nextSnapshotBytes(_ core: borrowing ReplicaCore) -> Int {
        max(0, core.snapshotBytes - pastInSnapshot) + core.storage.logBytesSinceSnapshot / 1_000 * freshPerMille(core)
            + core.keyspace.pastBytes
    }

    /// Writes must wait for the snapshot. If the log took its room, no snapshot could ever be written, and the log never be cut.
    func isShortOfRoom(_ core: borrowing ReplicaCore) -> Bool {
        guard let bytes = snapshotting?.pace.bytes else { return false }
        return core.storage.wouldLogCrowdOut(snapshotOf: bytes)
    }

    /// Whether a snapshot taken now would let whole segments go.
    func logWorthGivingBack(_ core: borrowing ReplicaCore) -> Bool { core.storage.logBytesSinceSnapshot > core.storage.usualSegmentBytes }

    /// The part of the log since the snapshot that made new keys.
    private func freshPerMille(_ core: borrowing ReplicaCore) -> Int {
        let covered = core.raft.snapshotIndex
        guard core.keyspace.appliedIndex > covered else { return 0 }
        let entries = Int(core.keyspace.appliedIndex.rawValue - covered.rawValue)
        return min(1_000, max(0, core.keyspace.count - keysInSnapshot) * 1_000 / entries)
    }

    /// What is past may stand in the log once more: else a small store that changes much is written again and again for its past.
    private func wantedDiskBytes(_ core: borrowing ReplicaCore) -> Int {
        core.snapshotBytes / 100 * core.limits.diskPercent + core.keyspace.pastBytes
    }

    /// What a small store may have; less and less as it grows, so that it is never three times one of some size.
    private func leastDiskBytes(_ core: borrowing ReplicaCore) -> Int {
        core.limits.leastDiskBytes - core.snapshotBytes / 100 * Self.leastDiskPercent
    }

    /// Of the state: q.
    private static let leastDiskPercent = 250

    /// What stays of the log behind a snapshot: of what a small store may have and does not need, a quarter.
    func keptLogBytes(_ core: borrowing ReplicaCore) -> Int {
        let unneeded = (leastDiskBytes(core) - wantedDiskBytes(core)) / 4
        let kept = min(core.limits.keptLogBytes, max(core.limits.leastKeptLogBytes, core.snapshotBytes / 16, unneeded))
        return min(kept, (core.storage.diskRoomBytes ?? .max) / 8)
    }

    /// The log that is kept for members that lag. A member with a hung disk lags for ever, and must not fill this disk.
    func keptLogBytesForOthers(_ core: borrowing ReplicaCore) -> Int {
        min(core.limits.keptLogBytesForOthers, (core.storage.diskRoomBytes ?? .max) / 4)
    }

    /// From how many bytes of log on a snapshot is due, and over how many more its work is spread: no more than it is worth.
    func snapshotSpan(_ core: borrowing ReplicaCore) -> (start: Int, length: Int) {
        let allowed = allowedLogBytes(core)
        let length = min(allowed / 8 * 3, max(core.limits.snapshotLogBytes / 8 * 3, core.snapshotBytes))
        return (allowed / 8 * 7 - length, length)
    }

    /// How long the log is when a snapshot is done, with what is kept behind it.
    func usualLogBytes(_ core: borrowing ReplicaCore) -> Int { snapshotSpan(core).start + snapshotSpan(core).length + keptLogBytes(core) }

    /// Whether the log is so long that this member begins a snapshot without waiting for a mark: it is alone, its disk is smaller
    /// than the leader's, or the leader is of an earlier version.
    func isSnapshotDue(_ core: borrowing ReplicaCore) -> Bool {
        let (bytes, start) = (core.storage.logBytesSinceSnapshot, snapshotSpan(core).start)
        guard core.hasOtherMembers else { return bytes >= start || isSnapshotDueByWork(core) }
        return !isMarkUnderWay(core) && bytes >= start + allowedLogBytes(core) / 8
    }

    /// Whether a restart would take long to apply the log. A few bytes of it can ask for much work.
    func isReplayLong(_ core: borrowing ReplicaCore) -> Bool {
        core.effort - effortInSnapshot >= max(core.limits.snapshotAfterWork, core.snapshotBytes / 8)
    }

    /// Such a snapshot only saves time, so it needs ample room on all disks: one that fails costs the past (`relieveDisks`).
    func isSnapshotDueByWork(_ core: borrowing ReplicaCore) -> Bool {
        isReplayLong(core) && core.raft.leastDiskRoom / 2 > nextSnapshotBytes(core) + core.storage.logBytesSinceSnapshot
    }

    /// When the next piece of a snapshot is handed out though nothing is written.
    func nextSnapshotPiece(_ core: borrowing ReplicaCore) -> Instant {
        guard let current = snapshotting, current.rest != nil else { return .never }
        return current.pace.lastPiece + (current.pace.timeWithoutWrites >= core.limits.snapshotQuiet ? .zero : core.limits.snapshotPause)
    }
}
