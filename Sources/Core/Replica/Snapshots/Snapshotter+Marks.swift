import Base
import Consensus
import Keyspace
import Storage

// The log names the indexes of snapshots. So all members write the same bytes: they can repair each other's chunks, and compare their
// stores by one checksum (docs/internals/decisions/storage.md).
extension Snapshotter {
    mutating func proposeMark(_ room: borrowing DiskRoom, _ core: inout ReplicaCore) {
        guard core.raft.role == .leader else { return }
        // A member whose disk is full takes a snapshot of its own. When it has room again, all need a common one.
        let hearsOfFullDisk = core.raft.hearsOfFullDisk
        if hearsOfFullDisk { wantsSnapshotMark = true }
        guard !isMarkUnderWay(core), case .none = snapshotting, case .none = marked, !core.storage.isFull, room.maySnapshot(core),
            wantsSnapshotMark && !hearsOfFullDisk
                || isMarkWorthwhile(core) && (core.storage.logBytesSinceSnapshot >= logBytesForMark(core) || isSnapshotDueByWork(core))
                    && core.input.tookSnapshot == nil
        else { return }
        wantsSnapshotMark = false
        core.input.proposals.append(
            Proposal(kind: .noOperation, version: core.hasOtherMembers ? Entry.snapshotMarkVersion : 1, data: Bytes()))
        lastMark = LogPosition(index: core.raft.lastIndex.advanced(by: core.input.proposals.count), term: core.raft.term)
    }

    /// An operator asks for a snapshot. The leader starts one on all members, if it would trim the log and every disk has room.
    mutating func request(_ core: borrowing ReplicaCore) {
        guard core.raft.role == .leader, case .none = snapshotting, !isMarkUnderWay(core), logWorthGivingBack(core),
            core.raft.leastDiskRoom > storeSize(core).bytes / 4 * 5 + core.storage.neededLogBytes
        else { return }
        if core.hasOtherMembers { wantsSnapshotMark = true } else { demand() }
    }

    /// When writers pause, a snapshot costs them nothing, and it spares a restart or a newcomer the long log.
    private func logBytesForMark(_ core: borrowing ReplicaCore) -> Int {
        guard core.now - writtenAt >= core.limits.idlePause else { return budget(core).start }
        return min(budget(core).start, max(core.limits.idleLogBytes, core.limits.snapshotLogBytes, core.snapshotBytes / 8))
    }

    /// This leader has proposed a mark and not applied it yet.
    func isMarkUnderWay(_ core: borrowing ReplicaCore) -> Bool {
        lastMark.index > core.keyspace.appliedIndex && core.raft.role == .leader && core.raft.term == lastMark.term
    }

    func isMarkWorthwhile(_ core: borrowing ReplicaCore) -> Bool {
        core.hasOtherMembers && core.keyspace.appliedIndex > core.raft.snapshotIndex
    }
}
