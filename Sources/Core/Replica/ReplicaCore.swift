@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Keyspace
import LogFormat
import Storage

/// The state that all parts of a `Replica` work on: Raft, the log, the store, and the current turn.
struct ReplicaCore: ~Copyable {
    /// Only `Replica.resize` changes them.
    var limits: ReplicaLimits
    /// The first entry that the disk holds.
    var firstIndex: Index
    var raft: Raft
    var storage: Storage
    var keyspace = Keyspace()
    var successionRecord = SuccessionRecord()
    var now: Instant
    /// Reused between turns.
    var input: Input
    var raftEffects = Effects()
    /// Requests taken and not answered, and the bytes of their commands: law 11.
    var requestCount = 0
    var requestBytes = 0
    var budget = TurnBudget(each: 0)
    /// The first entry that the archive still needs; nil without an archive.
    var neededByArchive: Index?
    /// As of the `MemoryGuard`'s last review.
    var memoryInUse = 0
    var isShortOfMemory = false

    init(raft: consuming Raft, firstIndex: Index, storage: consuming Storage, limits: ReplicaLimits, now: Instant) {
        self.raft = raft
        self.storage = storage
        (self.firstIndex, self.limits, self.now, input) = (firstIndex, limits, now, Input(now: now))
    }

    /// Whether somebody listens to `ReplicaEffects.events`; they are built only then.
    var isWatched: Bool {
        get { raftEffects.wantsEvents }
        set { raftEffects.wantsEvents = newValue }
    }

    var effort: Int { keyspace.effort }
    /// What a local read tells beside its answer. A message that came in this turn is heard after it.
    var age: LocalAge { LocalAge(appliedIndex: keyspace.appliedIndex, leaderHeard: raft.leaderHeard(before: now)) }
    var hasOtherMembers: Bool { raft.configuration.members.count > 1 }
    var lagsByHungDisk: Bool { raft.isStalled && raft.isDiskHung }
    /// Bytes of the newest snapshot's content; 0 when there is none.
    var snapshotBytes: Int { storage.snapshot?.length ?? 0 }
    /// How long another member may need to load that snapshot.
    var restartTime: Interval { .seconds(UInt64(snapshotBytes / limits.restartBytesPerSecond)) }
    /// Disk space of the newest snapshot, the log after it, and the log that is kept for members that lag.
    var keptBytes: Int { snapshotBytes + max(storage.logBytesSinceSnapshot, storage.neededLogBytes) }

    /// Moves what concerns Raft alone into its input.
    mutating func hearPeers(_ turn: inout Turn) {
        swap(&input.messages, &turn.messages)
        swap(&input.unreachable, &turn.unreachable)
        swap(&input.hungUp, &turn.hungUp)
        turn.messages.clear()
        turn.unreachable.clear()
        turn.hungUp.clear()
        swap(&input.electionTimerExpires, &turn.electionTimerExpires)
        turn.electionTimerExpires = false
        input.partFrom = turn.partFrom.take()
        input.removedAt = turn.removedAt.take()
    }

    /// What writes a version of this keyspace as a snapshot; nil when the log does not know its term any more.
    func encoder(of frozen: FrozenKeyspace, chunkBytes: Int, succession: Succession? = nil) -> SnapshotEncoder? {
        guard let term = raft.term(at: frozen.appliedIndex), let placed = raft.configuration(asOf: frozen.appliedIndex)
        else { return nil }
        return SnapshotEncoder(
            frozen, term: term, configurationIndex: placed.index, configuration: placed.configuration.encode(),
            chunkBytes: chunkBytes, succession: succession, sabotage: limits.sabotage)
    }
}

extension Keyspace {
    /// Of all entries so far, in the unit of `Keyspace.work`. A small entry may write a large value anew.
    var effort: Int { work + bytesWritten / 256 }
}
