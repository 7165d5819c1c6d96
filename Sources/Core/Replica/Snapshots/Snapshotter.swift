@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Snapshots of one's own (dissertation 5.1): frozen in an instant, encoded elsewhere in pieces, written beside the log; the
/// log is cut when they are durable, and not before.
struct Snapshotter: ~Copyable {
    /// A version of the store that is to become a snapshot. A class, because a look at a large optional struct copies it.
    final class FrozenSnapshot {
        let point: SnapshotPoint
        let encoder: SnapshotEncoder
        /// The log asked for it.
        let isMarked: Bool
        let size: StoreSize
        /// `Keyspace.snapshotBytes`, `effort` and `bytesWritten` of this version.
        let estimate: Int
        let effort: Int
        let bytesWritten: Int

        init(_ point: SnapshotPoint, _ encoder: SnapshotEncoder, isMarked: Bool, size: StoreSize, of keyspace: borrowing Keyspace) {
            (self.point, self.encoder, self.isMarked, self.size) = (point, encoder, isMarked, size)
            (estimate, effort, bytesWritten) = (keyspace.snapshotBytes, keyspace.effort, keyspace.bytesWritten)
        }
    }

    /// A snapshot that is being written.
    struct Snapshotting {
        /// Which of them; work that comes back for another is void.
        var number: UInt64
        var point: SnapshotPoint
        var isMarked: Bool
        var estimate: Int
        var pastBytes: Int
        /// The entries before it take long to apply.
        var coversMuchWork: Bool
        /// What is left to encode, when nobody is at it.
        var rest: Rest?
        var pace: SnapshotPace

        /// Boxed, since every turn copies the whole to look at the pace.
        final class Rest: Sendable {
            let encoder: SnapshotEncoder
            init(_ encoder: SnapshotEncoder) { self.encoder = encoder }
        }
    }

    /// `Keyspace.snapshotBytes` of the newest snapshot. The next estimate is raised by what this one missed.
    private(set) var lastEstimate = 0
    /// Since the newest snapshot began.
    private(set) var largestStore = StoreSize()
    /// `effort` when the newest snapshot began.
    private(set) var effortInSnapshot = 0
    private(set) var snapshotting: Snapshotting?
    /// The progress of that snapshot, for as long as it holds a version of the store.
    private(set) var encoding: (index: Index, encodedBytes: Int, heldBytes: Int)?
    /// The store as of the newest snapshot mark, until its snapshot can begin.
    private(set) var marked: FrozenSnapshot?
    /// The last mark that this member proposed, and whether it wants one however short the log is.
    var lastMark = LogPosition.start
    var wantsSnapshotMark = false
    /// Of the newest marked snapshot that this process has encoded.
    private(set) var digest: StoreDigest?
    /// When a command was last applied.
    private(set) var writtenAt = Instant.zero
    private(set) var snapshotNumber: UInt64 = 0
    /// A leader wants to send one: none of one's own is begun before.
    private var ownSnapshotAt = Instant.zero
    /// One is to be taken whatever the thresholds say.
    private(set) var isSnapshotDemanded = false

    func deadline(_ core: borrowing ReplicaCore) -> Instant {
        core.storage.snapshotBacklogBytes < core.limits.snapshotBacklogBytes ? nextSnapshotPiece(core) : .never
    }

    /// The versions of the store that it holds; 0 for none.
    var frozenIndexes: (encoding: Index, marked: Index) {
        (encoding?.index ?? 0, marked?.point.index ?? 0)
    }

    /// A snapshot is under way, or waits for its turn.
    func isBusy(_ core: borrowing ReplicaCore) -> Bool {
        core.storage.isWritingSnapshot || frozenIndexes != (0, 0) || isSnapshotDemanded || core.now < ownSnapshotAt
            || wantsSnapshotMark && core.raft.role == .leader
    }

    mutating func demand() { isSnapshotDemanded = true }
    mutating func dropMark() { marked = nil }

    /// The store was just loaded from a snapshot.
    mutating func noteRestored(_ keyspace: borrowing Keyspace) {
        (lastEstimate, effortInSnapshot) = (keyspace.snapshotBytes, keyspace.effort)
        largestStore = StoreSize(bytes: lastEstimate, historyBytes: keyspace.pastBytes)
    }

    mutating func noteApplied(_ entry: Entry, _ core: borrowing ReplicaCore) {
        if entry.kind == .command || entry.kind == .mirror { writtenAt = core.now }
        if entry.isSnapshotMark { marked = freezeSnapshot(isMarked: true, core) }
    }

    /// Begins one early enough to be done when the log is as long as it may become. What others have committed may be applied before
    /// this disk knows its term; a snapshot, which is written beside the log, may not be there sooner.
    mutating func beginIfDue(
        _ room: borrowing DiskRoom, _ scrubber: borrowing Scrubber, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) {
        let size = storeSize(core)
        if size.bytes > largestStore.bytes { largestStore = size }
        guard core.raft.isTermDurable, snapshotting == nil, core.now >= ownSnapshotAt, !core.storage.isWritingSnapshot,
            effects.failure == nil, let frozen = nextSnapshot(room, scrubber, core)
        else { return }
        let index = frozen.point.index
        snapshotNumber += 1
        if frozen.isMarked {
            if core.raft.role != .leader { wantsSnapshotMark = false }
        } else if core.hasOtherMembers, !isSnapshotDemanded {
            // No other member has this snapshot to repair it from. This member proposes a mark when it leads.
            wantsSnapshotMark = true
        }
        isSnapshotDemanded = false
        core.storage.beginSnapshot(index: index, term: frozen.point.term)
        if core.limits.sabotage == .logCutBeforeSnapshot { core.storage.compact(through: index) }
        // A snapshot that begins late has only the room that the log has left.
        let (budget, logBytes) = (lenientBudget(core), core.storage.logBytesSinceSnapshot)
        let pace = SnapshotPace(
            bytes: frozen.size.bytes, log: .init(start: logBytes, length: min(budget.span, budget.allowed - logBytes)),
            written: .init(start: frozen.bytesWritten, length: pinnableBytes(core)), now: core.now)
        snapshotting = Snapshotting(
            number: snapshotNumber, point: frozen.point, isMarked: frozen.isMarked, estimate: frozen.estimate,
            pastBytes: frozen.size.historyBytes, coversMuchWork: isReplayLong(core), rest: .init(frozen.encoder), pace: pace)
        encoding = (index, 0, frozen.encoder.heldBytes)
        (effortInSnapshot, largestStore) = (frozen.effort, frozen.size)
    }

    private mutating func nextSnapshot(_ room: borrowing DiskRoom, _ scrubber: borrowing Scrubber, _ core: borrowing ReplicaCore)
        -> FrozenSnapshot?
    {
        // A snapshot from the middle of a replay lets little of the log go. With restarts in quick succession the log would fill the disk.
        guard core.keyspace.appliedIndex >= core.successionRecord.recovered.committed || isSnapshotDemanded else {
            if let frozenAt = marked?.bytesWritten, core.keyspace.bytesWritten - frozenAt > pinnableBytes(core) { marked = nil }
            return nil
        }
        let newest = max(core.raft.snapshotIndex, core.storage.snapshot?.index ?? 0)
        // The log names each mark once. So a marked snapshot skips the pause after a failed one, unless the disk is still full.
        if let frozen = marked.take(), frozen.point.index > newest, room.maySnapshot(core) || !core.storage.isFull {
            return frozen
        }
        guard
            room.maySnapshot(core)
                && (core.storage.isFull && logWorthGivingBack(core) || isSnapshotDue(core) || scrubber.needsSnapshotToMend(core))
                || isSnapshotDemanded,
            core.keyspace.appliedIndex > newest || core.keyspace.appliedIndex == newest && scrubber.health.isSnapshotDamaged
        else { return nil }
        return freezeSnapshot(isMarked: false, core)
    }

    /// Nil when the log does not know the term or the configuration of the applied entry any more. A member that joined later
    /// never learns the first configuration, and so skips the marks under it.
    private func freezeSnapshot(isMarked: Bool, _ core: borrowing ReplicaCore) -> FrozenSnapshot? {
        guard let placed = core.raft.configuration(asOf: core.keyspace.appliedIndex), !isMarked || !placed.configuration.members.isEmpty,
            let encoder = core.encoder(
                of: core.keyspace.frozen(), chunkBytes: core.limits.snapshotChunkBytes,
                succession: core.successionRecord.forSnapshot(at: core.keyspace.featureLevel))
        else { return nil }
        let point = SnapshotPoint(index: encoder.head.index, term: encoder.head.term, configuration: placed, timeMs: encoder.head.timeMs)
        return FrozenSnapshot(point, encoder, isMarked: isMarked, size: storeSize(core), of: core.keyspace)
    }

    /// Hands out the next piece of work, unless the disk is behind or it is too early for it.
    mutating func step(_ scrubber: borrowing Scrubber, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard let current = snapshotting, let rest = current.rest,
            core.storage.snapshotBacklogBytes < core.limits.snapshotBacklogBytes,
            core.storage.isFull || isShortOfRoom(core) || marked != nil || scrubber.health.isDamaged || core.now >= nextSnapshotPiece(core)
                || current.pace.isDue(
                    bytesDone: Int(rest.encoder.byteCount), logBytes: core.storage.logBytesSinceSnapshot,
                    written: core.keyspace.bytesWritten)
        else { return }
        let logBytes = core.storage.logBytesSinceSnapshot
        snapshotting.update {
            $0.rest = nil
            $0.pace.notePiece(logBytes: logBytes, now: core.now)
        }
        effects.snapshotWork = SnapshotWork(number: current.number, encoder: rest.encoder, bytes: core.limits.snapshotWorkBytes)
    }

    mutating func finish(_ work: SnapshotWork.Done, _ core: inout ReplicaCore) {
        guard snapshotting?.number == work.number else { return }
        core.storage.appendToSnapshot(work.piece)
        snapshotting.update { $0.rest = work.rest.map { .init($0) } }
        encoding = work.rest.map { ($0.head.index, Int($0.byteCount), $0.heldBytes) }
        guard work.rest == nil, let current = snapshotting else { return }
        core.storage.finishSnapshot()
        if current.isMarked { digest = StoreDigest(index: current.point.index, checksum: work.checksum) }
    }

    /// Returns false if the snapshot is a leader's.
    mutating func noteDurable(_ index: Index, _ core: inout ReplicaCore) -> Bool {
        guard let current = snapshotting, current.point.index == index else { return false }
        snapshotting = nil
        lastEstimate = current.estimate
        core.input.tookSnapshot = current.point
        cutLog(behind: current.point, keepsEntries: !current.coversMuchWork, &core)
        return true
    }

    /// Returns false if the snapshot is a leader's.
    mutating func noteFailed(_ index: Index, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) -> Bool {
        guard snapshotting?.point.index == index else { return false }
        if core.isWatched { effects.events.append(.snapshotLacksSpace(index: index)) }
        (snapshotting, encoding) = (nil, nil)
        return true
    }

    /// Slow followers get entries as long as the log has them: some stay, and within a bound all that somebody still needs.
    /// `keepsEntries`: false where a member that was away for long is better served by the snapshot.
    func cutLog(behind point: SnapshotPoint, keepsEntries: Bool = true, _ core: inout ReplicaCore) {
        // On a full disk nobody is served by entries that keep the next ones out.
        guard !core.storage.isFull else {
            core.input.compactThrough = point.index
            return
        }
        let kept = keepsEntries ? min(point.index.rawValue, UInt64(core.limits.keptEntries)) : 0
        let budget = budget(core)
        var through = max(Index(point.index.rawValue - kept), core.storage.firstIndex(ofLast: budget.kept).previous)
        if let limit = core.raft.compactionLimit(allowing: core.restartTime),
            core.storage.logBytes(from: limit.next) < keptLogBytesForOthers(core), core.limits.sabotage != .logNotKept
        {
            through = min(through, limit)
        }
        // 0: it is not known yet where the archive ends.
        if let needed = core.neededByArchive.map({ $0 == 0 ? core.firstIndex : $0 }), needed >= max(1, core.firstIndex),
            core.storage.logBytes(from: needed) < keptLogBytesForOthers(core)
        {
            through = min(through, needed.previous)
        }
        core.input.compactThrough = min(through, point.index)
        core.storage.logRoomBytes = budget.end + budget.kept
    }

    /// A leader's snapshot goes before one's own; and none is begun while what was written of that is taken away, or the
    /// leader's would find the next one in its way each time that it asks again.
    mutating func yieldToLeader(_ core: inout ReplicaCore) -> Bool {
        abandon(&core)
        return !core.storage.isWritingSnapshot
    }

    /// Gives up the snapshot that is being written, and pauses before the next.
    mutating func abandon(_ core: inout ReplicaCore) {
        if snapshotting != nil {
            (snapshotting, encoding) = (nil, nil)
            core.storage.abandonSnapshot()
        }
        ownSnapshotAt = core.now + core.limits.snapshotYield
    }
}
