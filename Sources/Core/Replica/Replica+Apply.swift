@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Keyspace
import Watch

// Committed entries enter the keyspace (dissertation 3.5), in slices, so that a long backlog after a restart does not
// keep heartbeats waiting.
extension Replica {
    /// `isWriting`: this turn has a write for the disk, which starts when the turn ends.
    mutating func applyCommitted(isWriting: Bool, into effects: inout ReplicaEffects) {
        if let began = costlyTurnAt.take() { restsUntil = now + min(now - began, limits.longestRest) }
        guard keyspace.appliedIndex < raft.commitIndex, !isLoadingToApply, longEntry == nil, now >= restsUntil, effects.failure == nil
        else { return }
        let from = keyspace.appliedIndex.next
        let through = raft.commitIndex
        // The leader waits for a follower's write, not for its store. So a follower applies a large batch in the next turn, during the sync.
        hasPostponedApply = !hasPostponedApply && isWriting && raft.role == .follower && from.distance(to: through) >= limits.longApply
        guard !hasPostponedApply else { return }
        let slice = min(through, Index(from.rawValue + UInt64(limits.applyEntriesPerTurn) - 1))
        if let entries = raft.entries(from: from, through: slice, maxBytes: limits.applyBytesPerTurn) {
            apply(entries, into: &effects)
            if owesRest { costlyTurnAt = now }
        } else {
            // Older than the tail in memory: a restart, or a follower that fell behind.
            isLoadingToApply = true
            read(.apply, from: from, through: min(through, raft.durableIndex), maxBytes: limits.applyBytesPerTurn)
        }
    }

    /// A follower applies no faster than its leader, so it never catches up with one that applies without a pause. While a follower
    /// replays, the leader rests after a turn that used up its budget, for as long as that turn took.
    private var owesRest: Bool {
        effort - workBefore >= limits.workPerTurn && keyspace.appliedIndex < raft.commitIndex && !isWarmingUp && !hasBacklog
            && raft.hearsOfReplay
    }

    mutating func apply(_ entries: [Entry], into effects: inout ReplicaEffects) {
        var first = 0
        while first < entries.count {
            let group = entries[first..<min(first + Keyspace.touchAhead, entries.count)]
            keyspace.touch(group)
            for entry in group where entry.index > keyspace.appliedIndex {
                // What is left is found again in the next turn.
                guard effects.failure == nil, longEntry == nil, effort - workBefore < limits.workPerTurn else { return }
                // Watchers get this turn's changes before a compaction removes them.
                guard entry.kind != .compaction || effort == workBefore || watchers.count == 0 else { return }
                apply(entry, into: &effects)
            }
            first = group.endIndex
        }
    }

    /// A new leader may have cut the log short of `replayEnd`.
    mutating func noteEndOfReplay() {
        guard let end = replayEnd, isFollowing, keyspace.appliedIndex >= max(min(end, raft.lastIndex), raft.knownCommit) else { return }
        replayEnd = nil
    }

    /// A member that was cut off, or whose disk hung, has a backlog like one that restarts.
    mutating func noteBacklog() {
        if keyspace.appliedIndex >= applying.through || longEntry != nil { applying = (raft.commitIndex, now) }
        if keyspace.appliedIndex >= raft.commitIndex {
            hasBacklog = false
        } else if raft.role != .leader, now - applying.since >= limits.backlogPatience {
            hasBacklog = true
        }
    }

    /// Of all entries so far, in the unit of `Keyspace.work`. A small entry may write a large value anew.
    var effort: Int { keyspace.work + keyspace.bytesWritten / 256 }

    /// What is applied in place of an entry where a bug is planted that makes it do something else than the log says.
    private func misread(_ entry: Entry) -> Entry {
        guard let sabotage = limits.sabotage, entry.kind == .command else { return entry }
        return switch sabotage {
        case .clockDecidesApply where entry.timeMs + 5_000 < input.wallMs: entry.emptied
        case .fullDiskDecidesApply where isDiskFull: entry.emptied
        case .ownQuotaDecidesApply where keyspace.space.usedBytes >= limits.quota ?? .max: entry.emptied
        case .givenUpApplied: entry.awaitingNothing
        default: entry
        }
    }

    private mutating func apply(_ entry: Entry, into effects: inout ReplicaEffects) {
        let isOurs = proposed.first?.index == entry.index
        guard !keyspace.isLong(entry, leasedKeys: limits.leasedKeysPerTurn) else {
            longEntry = LongEntry(entry, on: keyspace, wantsResult: isOurs)
            effects.longEntry = longEntry
            return
        }
        let outcome: Outcome
        do {
            outcome =
                if limits.sabotage == nil { try keyspace.apply(entry, wantsResult: isOurs) } else {
                    try keyspace.apply(misread(entry), wantsResult: isOurs)
                }
        } catch {
            // It can be neither skipped nor guessed at: the member stops, its peers go on.
            effects.failure = .unapplicable(error)
            return
        }
        noteApplied(entry, outcome, into: &effects)
    }

    mutating func finishLongEntry(into effects: inout ReplicaEffects) {
        guard let long = longEntry.take() else { preconditionFailure("a long entry has run that nobody began") }
        defer { effects.released = long.release() }
        // The wait was no sign that this member lags.
        for place in confirmed.indices { confirmed[place].expiry = now + limits.leaderWait }
        // A leader's snapshot may have overtaken it.
        guard long.entry.index == keyspace.appliedIndex.next else { return }
        do { noteApplied(long.entry, try long.commit(to: &keyspace), into: &effects) } catch { effects.failure = .unapplicable(error) }
    }

    /// A long entry's copy holds the same waste, so sweeping would free nothing.
    var hasWaste: Bool { keyspace.hasWaste && longEntry == nil }

    private mutating func noteApplied(_ entry: Entry, _ outcome: Outcome, into effects: inout ReplicaEffects) {
        if limits.sabotage == .historyByWallClock { keyspace.ageHistory(to: input.wallMs) }
        record?.note(entry, keyspace)
        successionRecord.note(entry)
        if entry.kind == .command || entry.kind == .mirror { writtenAt = now }
        if entry.isSnapshotMark { marked = freezeSnapshot(isMarked: true) }
        if leases.term != 0, !keyspace.touchedLeases.isEmpty { leases.note(keyspace.touchedLeases, keyspace, now: now) }
        if entry.kind == .featureLevel, isWatched { effects.events.append(.featureLevelRaised(keyspace.featureLevel)) }
        guard proposed.first?.index == entry.index, let write = proposed.popFirst() else { return }
        // The index alone does not make it ours: another leader's entry may stand there.
        let result: Answer.Result = write.term == entry.term ? .outcome(outcome) : .failed(.overtaken)
        answer(write.id, size: write.size, result, into: &effects)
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
            return Entry(
                term: term, index: index, kind: kind, timeMs: timeMs, sessionID: sessionID, sequence: sequence, version: version,
                data: allowance.map { Command.fold(command, awaited: 0, allowance: $0) } ?? Command.fold(command, awaited: 0))
        } catch {
            return self
        }
    }
}
