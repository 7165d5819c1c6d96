@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

/// Keeps a member within its memory budget while frozen versions retain what the store replaces (docs/internals/decisions/keyspace.md).
///
/// As memory fills, it takes the steps in `MemoryBounds`. The process's measured size decides when, because it includes buffers and the
/// allocator's rounding. The counts in `pins` decide who, and bridge the time between two measurements.
struct MemoryGuard: ~Copyable {
    /// Writes that wait for a snapshot.
    private struct Delay {
        /// `growth` and the snapshot's encoded bytes when the delay began.
        let start: (growth: Int, encoded: Int)
        var progress: (encoded: Int, at: Instant)
    }

    /// Delayed writes may still add one byte for this many of the snapshot, so that leases and elections go on.
    private static let encodedPerWritten = 32
    /// What deleting a key in a long entry adds to the history and its tombstones, while the key is still in the store.
    private static let bytesPerDeletion = 200
    /// Until the memory of an ended reader or of dropped history shows as free.
    private static let settlingTime = Interval.milliseconds(100)
    private static let reviewPause = Interval.milliseconds(10)

    var pins = Pins()
    var pace = WritePace()
    private(set) var backpressure: Backpressure?
    private(set) var status = MemoryStatus()
    private(set) var deadline = Instant.never
    var bounds: MemoryBounds
    /// See `Turn.connectionBytes`.
    var connectionBytes = 0
    /// What the process used beyond the counted bytes, when it was last measured. Small keys count more than they take, but it is never
    /// negative: deleting them needs that difference.
    private var overhead = 0
    /// By how much the counts in `pins`, which are upper bounds, exceeded the last measurement.
    private var overcount = 0
    private var reviewedGrowth = 0
    /// The snapshots that have a pin.
    private var snapshots: (encoding: Index, marked: Index) = (0, 0)
    private var delay: Delay?
    /// What the latest long entry needs until it is applied.
    private var longEntryBytes = 0
    private var repacker = Repacker()
    private var endsReadersAt = Instant.zero
    private(set) var compactsAt = Instant.zero
    /// The log's end at the last compaction. No other follows until that is committed, or they would fill the log while a quorum is away.
    private var compactedBehind: Index = 0

    init(budget: Int) { bounds = MemoryBounds(budget: budget) }

    private func growth(_ core: borrowing ReplicaCore) -> Int { core.keyspace.bytesWritten + pins.growth }
    private func countedBytes(_ core: borrowing ReplicaCore) -> Int { fixedBytes(core) + retainedBytes }
    private var retainedBytes: Int { max(0, pins.totalBytes - overcount) }

    /// The store, and the entries that wait for a slow disk.
    private func fixedBytes(_ core: borrowing ReplicaCore) -> Int { core.keyspace.space.storeBytes + core.raft.unsyncedBytes }

    /// Whether the next entry must wait for the snapshot.
    func delaysEntries(_ core: borrowing ReplicaCore) -> Bool {
        guard let delay else { return false }
        return growth(core) - delay.start.growth >= (delay.progress.encoded - delay.start.encoded) / Self.encodedPerWritten
    }

    /// A leader proposes no faster than it may apply, or reads would wait behind a long backlog.
    func delaysProposals(_ core: borrowing ReplicaCore) -> Bool { delay != nil && core.keyspace.appliedIndex < core.raft.lastIndex }

    /// Whether this member asks for history to be dropped.
    func wantsCompaction(_ core: borrowing ReplicaCore) -> Bool { backpressure != nil && core.keyspace.pastBytes > bounds.leastGain }

    // MARK: Reviews

    /// Once in each turn. `measured`: see `Turn.memoryInUse`.
    mutating func step(measured: Int?, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard measured != nil || delay != nil || core.now >= deadline else { return }
        follow(snapshotter, &core)
        if let measured {
            let (pinned, rest) = (pins.totalBytes, max(0, measured - fixedBytes(core)))
            (overhead, overcount) = (max(0, rest - pinned), max(0, pinned - rest))
        }
        review(&snapshotter, &core, into: &effects)
        guard measured != nil else { return }
        repacker.note(overhead: overhead, isShort: status.isShort, leastGain: 2 * bounds.leastGain)
        status.repacks = repacker.passes
    }

    /// After each entry.
    mutating func noteApplied(
        _ entry: Entry, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) {
        guard !pins.isEmpty || core.keyspace.notesReplacements || entry.isSnapshotMark else { return }
        let leap = pins.noteApplied(&core.keyspace)
        // It takes no memory, so it must not end a reader before the next measurement.
        if overhead + overcount > 0 { overcount += leap }
        follow(snapshotter, &core)
        if abs(growth(core) - reviewedGrowth) >= bounds.stride { review(&snapshotter, &core, into: &effects) }
    }

    /// A long entry cannot be interrupted, so its memory is freed before it begins. A snapshot of the keys that it deletes is no loss.
    mutating func makeRoom(
        forLong entry: Entry, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) {
        longEntryBytes = 0
        let most = core.keyspace.count * (Self.bytesPerDeletion + Pins.nodeBytesPerKey)
        guard !pins.isEmpty || countedBytes(core) + overhead + most >= bounds.readers else { return }
        let deleted = core.keyspace.keysDeleted(by: entry)
        let needed = deleted * Self.bytesPerDeletion + min(deleted * Pins.leafBytes, (core.keyspace.count - deleted) * Pins.nodeBytesPerKey)
        guard needed >= bounds.leastGain else { return }
        longEntryBytes = needed
        if !hasRoomBesideLongEntry(core) {
            snapshotter.dropMark()
            abandonSnapshot(&snapshotter, &core)
        }
        endReaders(reserving: needed, core, into: &effects)
    }

    /// While a long entry runs: whether a snapshot may keep the store's old version.
    func hasRoomBesideLongEntry(_ core: borrowing ReplicaCore) -> Bool {
        longEntryBytes == 0 || countedBytes(core) + overhead + longEntryBytes < bounds.readers
    }

    mutating func review(_ snapshotter: inout Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        follow(snapshotter, &core)
        if let held = snapshotter.encoding?.heldBytes { pins.limit(.snapshot(snapshots.encoding), to: held) }
        endReaders(reserving: 0, core, into: &effects)
        if countedBytes(core) + overhead >= bounds.readers, pins.bytes(of: .snapshot(snapshots.marked)) >= bounds.leastGain {
            snapshotter.dropMark()
            follow(snapshotter, &core)
        }
        delayForSnapshot(&snapshotter, &core)
        status.retainedBytes = retainedBytes
        status.bytesInUse = fixedBytes(core) + status.retainedBytes + overhead
        status.isShort = status.bytesInUse >= bounds.history
        (core.memoryInUse, core.isShortOfMemory) = (status.bytesInUse, status.isShort)
        reviewBackpressure(core)
        reviewedGrowth = growth(core)
        deadline = backpressure != nil || status.isShort && !pins.isEmpty ? core.now + Self.reviewPause : .never
    }

    /// Gives a pin to each version that the snapshotter holds. It must be called before an entry changes a version that was just frozen.
    mutating func follow(_ snapshotter: borrowing Snapshotter, retained: Int = 0, _ core: inout ReplicaCore) {
        let current = snapshotter.frozenIndexes
        guard current != snapshots else { return }
        for index in [snapshots.encoding, snapshots.marked] where index != current.encoding && index != current.marked {
            pins.remove(.snapshot(index))
        }
        for index in [current.encoding, current.marked] where index > 0 { pins.add(.snapshot(index), retained: retained, &core.keyspace) }
        if current.encoding != snapshots.encoding { delay = nil }
        snapshots = current
    }

    // MARK: Steps

    /// A snapshot or a long entry shares the whole store, so nothing could be moved meanwhile.
    func mayRepack(_ applier: borrowing Applier) -> Bool { repacker.isUnderWay && snapshots.encoding == 0 && applier.longEntry == nil }

    mutating func repack(_ core: inout ReplicaCore) { repacker.step(&core.keyspace, pageBytes: core.limits.allocatorPageBytes) }

    /// Slower writers help only if history or an active reader is going to release memory, and only a member that keeps up with them.
    private mutating func reviewBackpressure(_ core: borrowing ReplicaCore) {
        let lags = (core.raft.isFarBehind || core.raft.cannotStore) && core.limits.sabotage != .laggardSlowsWriters
        guard status.isShort, !lags else { return backpressure = nil }
        let (active, now) = (pins.readers.filter { $0.progress.isActive(core) }, core.now)
        let awaitsReaders = active.reduce(0) { $0 + $1.bytes } >= bounds.leastGain
        guard awaitsReaders || core.keyspace.pastBytes > bounds.leastGain else { return backpressure = nil }
        // Idle clients must not slow writers, so history alone pays for the memory of connections.
        if !awaitsReaders, status.bytesInUse - connectionBytes < bounds.history, status.bytesInUse < bounds.critical {
            backpressure = Backpressure(bytesPerSecond: .max, sparesRecentHistory: status.bytesInUse < bounds.readers)
            return
        }
        for reader in active where awaitsReaders { pins.updateProgress(of: reader.id) { $0.pacedSince = $0.pacedSince ?? now } }
        if backpressure?.bytesPerSecond ?? .max == .max { status.pacings += 1 }
        backpressure = Backpressure(
            bytesPerSecond: bounds.writePace(inUse: status.bytesInUse), sparesRecentHistory: status.bytesInUse < bounds.critical)
    }

    /// A leader paces writers, and halves the history through the log, so that all members keep the same.
    mutating func relieveVoters(_ core: inout ReplicaCore) {
        if core.limits.sabotage == .shortMemoryCompacts, status.isShort { core.keyspace.ageHistory(to: .max) }
        var shortages = core.raft.memoryShortages
        if backpressure != nil { shortages.append((wantsCompaction(core), backpressure)) }
        pace.bytesPerSecond = shortages.compactMap(\.backpressure?.bytesPerSecond).min()
        guard core.raft.role == .leader, core.now >= compactsAt else { return }
        compactsAt = core.now + Self.settlingTime
        guard core.raft.commitIndex >= min(compactedBehind, core.raft.lastIndex) else { return }
        shortages.removeAll { !$0.wantsCompaction }
        guard !shortages.isEmpty, core.keyspace.pastBytes > bounds.leastGain, !core.storage.isFull else { return }
        let sparesRecent = shortages.allSatisfy { $0.backpressure?.sparesRecentHistory == true }
        let revision = min(core.keyspace.middleOfPast, sparesRecent ? endOfHistory(olderThan: core.limits.recentHistory, core) : .max)
        guard revision > core.keyspace.compactedRevision else { return }
        status.compactions += 1
        compactedBehind = core.raft.lastIndex
        core.input.proposals.append(Proposal(kind: .compaction, caller: .member, data: Compaction.encode(revision)))
    }

    private func endOfHistory(olderThan age: Interval, _ core: borrowing ReplicaCore) -> UInt64 {
        core.keyspace.endOfHistory { core.raft.due($0 &+ age.milliseconds) <= core.now }
    }

    private mutating func endReaders(reserving reserved: Int, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard !pins.isEmpty, core.limits.sabotage != .slowReaderKept else { return }
        let trustsMeasurement = core.now >= endsReadersAt || countedBytes(core) + overhead + reserved >= bounds.critical
        let others = fixedBytes(core) + reserved + (trustsMeasurement ? overhead : 0)
        // Readers may share what they retain, so ending some may free less than they count. Each round aims twice as high.
        for round in 0..<Int.bitWidth / 4 {
            guard let (readers, excess) = dispensableReaders(beside: others, forLongEntry: reserved > 0, core) else { return }
            var left = excess << round
            for reader in readers where left > 0 {
                left -= reader.bytes
                pins.remove(.reader(reader.id))
                effects.endedReaders.append(reader.id)
                status.endedReaders += 1
            }
            // The overcount may have been theirs.
            (endsReadersAt, overcount) = (core.now + Self.settlingTime, 0)
        }
    }

    /// Readers in the order in which they are ended, and how much that must free. `others`: all other memory in use.
    private func dispensableReaders(beside others: Int, forLongEntry: Bool, _ core: borrowing ReplicaCore) -> ([Pins.Reader], Int)? {
        let retained = retainedBytes
        let inUse = others + retained
        guard inUse > bounds.history || inUse >= core.limits.memoryBytes / 2 && retained > core.limits.retainedBytes else { return nil }
        let readers = pins.readers
        func sum(_ readers: [Pins.Reader]) -> Int { readers.reduce(0) { $0 + $1.bytes } }

        let stalled = readers.filter { !$0.progress.isActive(core) && core.limits.sabotage != .stalledReaderSpared }
        // Writers are paced from the lower bound on, so a stalled reader must not keep the member above it.
        let hasOldHistory =
            endOfHistory(olderThan: core.limits.recentHistory + core.limits.recentHistory, core) > core.keyspace.compactedRevision
        let stalledBound = hasOldHistory ? bounds.readers : bounds.history
        if inUse > stalledBound, sum(stalled) >= bounds.leastGain { return (stalled, inUse - stalledBound) }

        let unread = readers.filter { !$0.progress.isActive(core) || !$0.progress.hasBegun }
        let crowding = min(retained, sum(unread)) - (unread.first?.bytes ?? 0) - core.limits.retainedBytes
        if crowding > 0 { return (unread, crowding) }

        let bound = forLongEntry ? bounds.readers : bounds.critical
        return inUse > bound && sum(readers) >= bounds.leastGain ? (readers, inUse - bound) : nil
    }

    private mutating func delayForSnapshot(_ snapshotter: inout Snapshotter, _ core: inout ReplicaCore) {
        guard let encoded = snapshotter.encoding?.encodedBytes, countedBytes(core) + overhead >= bounds.writers,
            pins.bytes(of: .snapshot(snapshots.encoding)) >= bounds.leastGain
        else { return delay = nil }
        guard let progress = delay?.progress else {
            status.delays += 1
            return delay = Delay(start: (growth(core), encoded), progress: (encoded, core.now))
        }
        if encoded > progress.encoded {
            let now = core.now
            delay.update { $0.progress = (encoded, now) }
        } else if core.now - progress.at >= core.limits.snapshotPatience {
            abandonSnapshot(&snapshotter, &core)
        }
    }

    private mutating func abandonSnapshot(_ snapshotter: inout Snapshotter, _ core: inout ReplicaCore) {
        if snapshots.encoding > 0 {
            snapshotter.abandon(&core)
            status.abandonedSnapshots += 1
        }
        follow(snapshotter, &core)
    }
}
