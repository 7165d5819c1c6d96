@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Keyspace

/// Committed entries enter the keyspace (dissertation 3.5), in slices, so that a long backlog after a restart does not
/// keep heartbeats waiting.
struct Applier: ~Copyable {
    /// `effort` when this turn began.
    private var workBefore = 0
    /// Whether entries to be applied are being read from disk.
    private var isLoadingToApply = false
    /// The next entry, while another thread applies it. Invariant: no other entry is applied meanwhile.
    private(set) var longEntry: LongEntry?
    private var longEntryBeganAt = Instant.zero
    /// Whether the last turn left its committed entries to this one.
    private var hasPostponedApply = false
    /// The last entry of the log at the start. Nil once it is applied, with all that was committed meanwhile.
    private var replayEnd: Index?
    /// The commit index that the store is on its way to, when it set out, and when it is late.
    private var applying: (through: Index, since: Instant, expiry: Instant) = (0, .zero, .zero)
    /// This member fell far behind in applying while it followed, and has not caught up since.
    private(set) var hasBacklog = false
    /// This member has applied all that it acknowledged before it started. The end of its replay does not prove that: the crash may
    /// have taken the end of its log, and a new leader's commit index lags until the leader commits an entry of its own term.
    private(set) var coversEarlierRuns = false
    /// The last write of a client that this process has applied.
    var lastWrite = LogPosition(index: 0, term: 0)
    /// See `owesRest`: when the last costly turn began, and the end of the rest after it.
    private var costlyTurnAt: Instant?
    private var restsUntil = Instant.zero
    /// When a mirror last showed that it follows etcd, or else when this process applied its first entry.
    var mirroredAt: Instant?
    /// A delta that did not fit its base, and when this member stops unless another one has applied it.
    private var damage: (index: Index, expiry: Instant)?

    init(replayEnd: Index) { self.replayEnd = replayEnd }

    /// This member has not caught up since it started.
    var isWarmingUp: Bool { replayEnd != nil }

    func isReplaying(_ core: borrowing ReplicaCore) -> Bool {
        hasBacklog || isWarmingUp && core.keyspace.appliedIndex < core.raft.knownCommit
    }

    /// The running long entry extends every wait that would have ended at this instant or later. Nil if none runs.
    ///
    /// One long entry delays all members alike. But a follower that begins one after a wait has run out has fallen behind, and its
    /// clients are better served elsewhere. A leader's clients have nowhere better to go.
    func extendsWaitsFrom(_ core: borrowing ReplicaCore) -> Instant? {
        guard longEntry != nil else { return nil }
        return core.raft.role == .leader || core.limits.sabotage == .longEntriesExcused ? .zero : longEntryBeganAt
    }

    /// A long entry's copy holds the same waste, so sweeping would free nothing.
    func hasWaste(_ core: borrowing ReplicaCore) -> Bool { core.keyspace.hasWaste && longEntry == nil }

    /// The next entry, if its base is damaged. A leader's snapshot may overtake it.
    func damagedIndex(_ core: borrowing ReplicaCore) -> Index? { damage?.index == core.keyspace.appliedIndex.next ? damage?.index : nil }

    /// Nil unless this member waits for another one to apply that entry.
    private func damageExpiry(_ core: borrowing ReplicaCore) -> Instant? {
        guard let damage, damagedIndex(core) != nil, core.now < damage.expiry else { return nil }
        return damage.expiry
    }

    func deadline(_ core: borrowing ReplicaCore) -> Instant {
        if hasWaste(core) { return core.now }
        if let expiry = damageExpiry(core) { return expiry }
        if core.now < restsUntil { return restsUntil }
        return core.keyspace.appliedIndex < core.raft.commitIndex && !isLoadingToApply && longEntry == nil ? core.now : .never
    }

    mutating func beginTurn(_ core: borrowing ReplicaCore) { workBefore = core.effort }

    /// The committed entries for this turn. `isWriting`: this turn has a write for the disk, which starts when the turn ends.
    mutating func nextEntries(isWriting: Bool, _ diskReads: inout DiskReads, _ core: inout ReplicaCore) -> [Entry]? {
        if let began = costlyTurnAt.take() { restsUntil = core.now + min(core.now - began, core.limits.longestRest) }
        guard core.keyspace.appliedIndex < core.raft.commitIndex, !isLoadingToApply, longEntry == nil, core.now >= restsUntil else {
            return nil
        }
        guard damageExpiry(core) == nil else { return nil }
        let from = core.keyspace.appliedIndex.next
        let through = core.raft.commitIndex
        // The leader waits for a follower's write, not for its store. So a follower applies a large batch in the next turn, during the sync.
        hasPostponedApply =
            !hasPostponedApply && isWriting && core.raft.role == .follower && from.distance(to: through) >= core.limits.longApply
        guard !hasPostponedApply else { return nil }
        let slice = min(through, Index(from.rawValue + UInt64(core.limits.applyEntriesPerTurn) - 1))
        if let entries = core.raft.entries(from: from, through: slice, maxBytes: core.limits.applyBytesPerTurn) { return entries }
        // Older than the tail in memory: a restart, or a follower that fell behind.
        isLoadingToApply = true
        diskReads.read(.apply, from: from, through: min(through, core.raft.durableIndex), maxBytes: core.limits.applyBytesPerTurn, &core)
        return nil
    }

    mutating func noteLoaded() { isLoadingToApply = false }

    /// Whether this turn may apply the entry. Watchers get a turn's changes before a compaction removes them.
    func hasTime(for entry: Entry, hasWatchers: Bool, _ core: borrowing ReplicaCore) -> Bool {
        longEntry == nil && core.effort - workBefore < core.limits.workPerTurn
            && (entry.kind != .compaction || core.effort == workBefore || !hasWatchers)
    }

    /// Returns nil if the entry went to another thread, or cannot be applied.
    mutating func apply(
        _ entry: Entry, wantsResult: Bool, _ room: borrowing DiskRoom, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) -> Outcome? {
        guard !core.keyspace.isLong(entry, leasedKeys: core.limits.leasedKeysPerTurn, rebuiltBytes: core.limits.mostRebuiltBytes) else {
            longEntry = LongEntry(entry, on: core.keyspace, wantsResult: wantsResult)
            longEntryBeganAt = core.now
            effects.longEntry = longEntry
            return nil
        }
        do {
            if core.limits.sabotage == .quotaOnlyBeforeLog, entry.kind == .command {
                return try core.keyspace.applyWithoutQuotas(entry, wantsResult: wantsResult)
            }
            return if core.limits.sabotage == nil { try core.keyspace.apply(entry, wantsResult: wantsResult) } else {
                try core.keyspace.apply(misread(entry, room, core), wantsResult: wantsResult, with: core.limits.sabotage)
            }
        } catch {
            // The node asks the others before this member gives up its store.
            if case .damagedBase = error, damagedIndex(core) == nil { damage = (entry.index, core.now + core.limits.damagePatience) }
            if damageExpiry(core) != nil { return nil }
            // It can be neither skipped nor guessed at: the member stops, its peers go on.
            effects.failure = .unapplicable(error)
            return nil
        }
    }

    mutating func endLongEntry() -> LongEntry {
        guard let long = longEntry.take() else { preconditionFailure("a long entry has run that nobody began") }
        return long
    }

    mutating func planRest(_ core: borrowing ReplicaCore) { if owesRest(core) { costlyTurnAt = core.now } }

    /// A follower applies no faster than its leader, so it never catches up with one that applies without a pause. While a follower
    /// replays, the leader rests after a turn that used up its budget, for as long as that turn took.
    private func owesRest(_ core: borrowing ReplicaCore) -> Bool {
        core.effort - workBefore >= core.limits.workPerTurn && core.keyspace.appliedIndex < core.raft.commitIndex && !isWarmingUp
            && !hasBacklog && core.raft.hearsOfReplay
    }

    /// A new leader may have cut the log short of `replayEnd`.
    mutating func noteEndOfReplay(_ room: borrowing DiskRoom, _ core: borrowing ReplicaCore) {
        if let end = replayEnd, room.isFollowing(core),
            core.keyspace.appliedIndex >= max(min(end, core.raft.lastIndex), core.raft.knownCommit)
        {
            replayEnd = nil
        }
        if !coversEarlierRuns, !isWarmingUp { coversEarlierRuns = core.raft.term(at: core.keyspace.appliedIndex) == core.raft.term }
    }

    /// A member that was cut off, or whose disk hung, has a backlog like one that restarts.
    mutating func noteBacklog(_ core: borrowing ReplicaCore) {
        let expiry = core.now + core.limits.backlogPatience
        if core.keyspace.appliedIndex >= applying.through {
            applying = (core.raft.commitIndex, core.now, expiry)
        } else if let from = extendsWaitsFrom(core), applying.since + core.limits.backlogPatience >= from {
            applying.expiry = expiry
        }
        if core.keyspace.appliedIndex >= core.raft.commitIndex {
            hasBacklog = false
        } else if core.raft.role != .leader, core.now >= applying.expiry {
            hasBacklog = true
        }
    }

    /// What is applied in place of an entry where a bug is planted that makes it do something else than the log says.
    private func misread(_ entry: Entry, _ room: borrowing DiskRoom, _ core: borrowing ReplicaCore) -> Entry {
        guard let sabotage = core.limits.sabotage, entry.kind == .command else { return entry }
        return switch sabotage {
        case .clockDecidesApply where entry.timeMs + 5_000 < core.input.wallMs: entry.emptied
        case .fullDiskDecidesApply where room.isDiskFull(core): entry.emptied
        case .ownQuotaDecidesApply where core.keyspace.space.usedBytes >= core.limits.quota ?? .max: entry.emptied
        case .givenUpApplied: entry.awaitingNothing
        default: entry
        }
    }
}

extension Entry {
    /// Its place in the log, and nothing in it.
    fileprivate var emptied: Entry {
        Entry(term: term, index: index, kind: .noOperation, timeMs: timeMs, data: Bytes())
    }

    /// Without the word of its client on what it has given up.
    fileprivate var awaitingNothing: Entry {
        guard version > Command.version else { return self }
        do {
            let (_, allowance, command) = try Command.unfold(data, version: version)
            let folded = allowance.map { Command.fold(command, awaited: 0, allowance: $0) } ?? Command.fold(command, awaited: 0)
            return carrying(folded, version: version)
        } catch {
            return self
        }
    }
}
