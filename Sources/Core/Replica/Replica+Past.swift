@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

// A snapshot holds the past, too. Where a disk has no room for it, the past goes before any write is refused.
extension Replica {
    /// Proposes to forget all of the past when the leader's disk is full or its snapshot has found no room. Proposes to forget the older
    /// half while a follower's disk is full, or the past takes more than a third of what any disk has left.
    mutating func relieveDisks() {
        if limits.sabotage == .fullDiskCompacts, storage.isFull { keyspace.ageHistory(to: .max) }
        let isFull = storage.isFull || !maySnapshot
        // Watchers on healthy members need the newest changes, and so short a past frees next to nothing.
        let isTight =
            keyspace.pastBytes > storage.usualSegmentBytes / 2 && (raft.hearsOfFullDisk || raft.leastDiskRoom / 3 < keyspace.pastBytes)
        guard raft.role == .leader, keyspace.pastBytes > 0, keyspace.compactedRevision >= relievedTo || now >= relievesAt, isFull || isTight
        else { return }
        relievedTo = isFull ? keyspace.revision : keyspace.middleOfPast
        relievesAt = now + limits.tickPause
        input.proposals.append(Proposal(kind: .compaction, caller: .member, data: Compaction.encode(isFull ? nil : relievedTo)))
    }

    /// Whether a snapshot may be tried, as the last one has not failed lately, or most of the past is gone that it had no room for.
    var maySnapshot: Bool { now >= snapshotRetryAt || keyspace.pastBytes < pastWhenFailed / 2 }
}
