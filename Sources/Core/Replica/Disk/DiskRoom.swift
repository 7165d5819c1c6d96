@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

/// Tracks whether the disk has room. A snapshot holds the history, too: where there is no room for it, history goes before any write is
/// refused.
struct DiskRoom: ~Copyable {
    private(set) var snapshotRetryAt = Instant.zero
    /// The index of the leader's snapshot that last found no room here.
    private var unfitSnapshot: Index = 0
    /// The leader's commit index when entries last found no room here.
    private var commitWhenRefused: Index = 0
    /// `Keyspace.pastBytes` when a snapshot last failed.
    private var pastWhenFailed = 0
    /// Until then a full disk is expected to have room again, as a snapshot lets the log go.
    private var makingRoomUntil = Instant.zero
    /// This leader's last proposal to forget the past: its revision, its entry, and until when it may take. The revision alone does not
    /// show that it was applied: a client may have compacted to it already, which keeps that revision's changes.
    private var relievedTo: UInt64 = 0
    private var reliefIndex: Index = 0
    private(set) var relievesAt = Instant.zero

    /// The disk has no room for commands and nothing is left to give back, or it has none for the snapshot that this member needs.
    func isDiskFull(_ core: borrowing ReplicaCore) -> Bool {
        core.storage.isFull && !(core.now < makingRoomUntil && core.storage.hasRoomInHand) || lacksRoomToCatchUp(core)
    }

    private func lacksRoomToCatchUp(_ core: borrowing ReplicaCore) -> Bool { core.keyspace.appliedIndex < unfitSnapshot }

    /// The others have committed entries for which this disk has no room.
    func isLeftBehind(_ core: borrowing ReplicaCore) -> Bool {
        isDiskFull(core) && core.raft.lastIndex < max(commitWhenRefused, unfitSnapshot)
    }

    /// This member lags because its disk hangs or is full, also while it still tries to make room.
    func lagsByDisk(_ core: borrowing ReplicaCore) -> Bool {
        isLeftBehind(core) || core.raft.isStalled && (core.raft.isDiskHung || core.storage.isFull)
    }

    /// Whether this member learns of changes: it knows a leader, and takes its entries.
    func isFollowing(_ core: borrowing ReplicaCore) -> Bool { core.raft.leader != nil && !isLeftBehind(core) && !core.raft.isStalled }
    /// Whether a snapshot may be tried, as the last one has not failed lately, or most of the past is gone that it had no room for.
    func maySnapshot(_ core: borrowing ReplicaCore) -> Bool { core.now >= snapshotRetryAt || core.keyspace.pastBytes < pastWhenFailed / 2 }

    mutating func noteFull(_ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        if core.isWatched { effects.events.append(.diskFull) }
        // Before a write is refused, what can be is given back: the log behind the last snapshot, and that behind a new one.
        guard core.storage.neededLogBytes > 2 * core.storage.usualSegmentBytes else { return }
        if let snapshot = core.raft.snapshot { core.input.compactThrough = snapshot.index }
        if maySnapshot(core) { makingRoomUntil = core.now + core.limits.roomPatience }
    }

    mutating func noteSpaceReturned(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        if core.isWatched, !lacksRoomToCatchUp(core) { effects.events.append(.spaceReturned) }
        makingRoomUntil = .zero
    }

    mutating func noteRefusedEntries(leaderCommit: Index) { commitWhenRefused = leaderCommit }

    mutating func noteFailedSnapshot(pastBytes: Int, _ core: borrowing ReplicaCore) {
        // The leader compacts the history when a disk is full, and may have done so since this snapshot began.
        pastWhenFailed = max(core.keyspace.pastBytes, pastBytes)
        if pastWhenFailed == 0 { makingRoomUntil = .zero }
        snapshotRetryAt = core.now + core.limits.snapshotRetry
    }

    mutating func noteUnfitSnapshot(_ needed: Index, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        if core.isWatched, !isDiskFull(core) { effects.events.append(.diskFull) }
        unfitSnapshot = needed
    }

    /// The member has caught up, by a snapshot or by entries, after a snapshot had found no room.
    mutating func forgetUnfitSnapshot(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard unfitSnapshot != 0, !lacksRoomToCatchUp(core) else { return }
        unfitSnapshot = 0
        if core.isWatched, !isDiskFull(core) { effects.events.append(.spaceReturned) }
    }

    /// Proposes to forget all of the past when the leader's disk is full or its snapshot has found no room. Proposes to forget the older
    /// half while a follower's disk is full, or the past takes more than a third of what any disk has left.
    mutating func relieveDisks(_ core: inout ReplicaCore) {
        if core.limits.sabotage == .fullDiskCompacts, core.storage.isFull { core.keyspace.ageHistory(to: .max) }
        let isFull = core.storage.isFull || !maySnapshot(core)
        // Watchers on healthy members need the newest changes, and so short a past frees next to nothing.
        let isTight =
            core.keyspace.pastBytes > core.storage.usualSegmentBytes / 2
            && (core.raft.hearsOfFullDisk || core.raft.leastDiskRoom / 3 < core.keyspace.pastBytes)
        guard core.raft.role == .leader, core.keyspace.pastBytes > 0, isFull || isTight,
            core.keyspace.compactedRevision >= relievedTo && core.keyspace.appliedIndex >= reliefIndex || core.now >= relievesAt
        else { return }
        relievedTo = isFull ? core.keyspace.revision : core.keyspace.middleOfPast
        relievesAt = core.now + core.limits.tickPause
        core.input.proposals.append(Proposal(kind: .compaction, caller: .member, data: Compaction.encode(isFull ? nil : relievedTo)))
        reliefIndex = Index(core.raft.lastIndex.rawValue + UInt64(core.input.proposals.count))
    }
}
