import Base
import Consensus
import Keyspace
import Storage

// The log names the indexes of snapshots. So all members write the same bytes: they can repair each other's chunks, and compare their
// stores by one checksum (docs/decisions/repair.md).
extension Replica {
    mutating func proposeSnapshotMark() {
        guard raft.role == .leader else { return }
        // A member whose disk is full takes a snapshot of its own. When it has room again, all need a common one.
        let hearsOfFullDisk = raft.hearsOfFullDisk
        if hearsOfFullDisk { wantsSnapshotMark = true }
        guard !isMarkUnderWay, case .none = snapshotting, case .none = marked, !storage.isFull, maySnapshot,
            wantsSnapshotMark && !hearsOfFullDisk
                || isMarkWorthwhile && (storage.logBytesSinceSnapshot >= logBytesForMark || isSnapshotDueByWork)
                    && input.tookSnapshot == nil
        else { return }
        wantsSnapshotMark = false
        input.proposals.append(Proposal(kind: .noOperation, version: hasOtherMembers ? Entry.snapshotMarkVersion : 1, data: Bytes()))
        lastMark = LogPosition(index: raft.lastIndex.advanced(by: input.proposals.count), term: raft.term)
    }

    /// When writers pause, a snapshot costs them nothing, and it spares a restart or a newcomer the long log.
    private var logBytesForMark: Int {
        guard now - writtenAt >= limits.idlePause else { return snapshotSpan.start }
        return min(snapshotSpan.start, max(limits.idleLogBytes, limits.snapshotLogBytes, snapshotBytes / 8))
    }

    /// This leader has proposed a mark and not applied it yet.
    var isMarkUnderWay: Bool { lastMark.index > keyspace.appliedIndex && leads(in: lastMark.term) }

    var isMarkWorthwhile: Bool { hasOtherMembers && keyspace.appliedIndex > raft.snapshotIndex }

    var hasOtherMembers: Bool { raft.configuration.members.count > 1 }
}
