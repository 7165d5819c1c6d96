@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Watch

// Applies the entries that the `Applier` has time for, and tells the other parts of each.
extension Replica {
    mutating func applyCommitted(isWriting: Bool, into effects: inout ReplicaEffects) {
        guard effects.failure == nil, !memory.delaysEntries(core),
            let entries = applier.nextEntries(isWriting: isWriting, &diskReads, &core)
        else { return }
        apply(entries, into: &effects)
        applier.planRest(core)
    }

    mutating func apply(_ entries: [Entry], into effects: inout ReplicaEffects) {
        let hasWatchers = watchers.count > 0
        var first = 0
        while first < entries.count {
            let group = entries[first..<min(first + Keyspace.touchAhead, entries.count)]
            core.keyspace.touch(group)
            for entry in group where entry.index > core.keyspace.appliedIndex {
                // What is left is found again in the next turn.
                guard effects.failure == nil, applier.hasTime(for: entry, hasWatchers: hasWatchers, core), !memory.delaysEntries(core)
                else { return }
                guard let outcome = applier.apply(entry, wantsResult: writes.awaits(entry.index), room, &core, into: &effects) else {
                    if applier.longEntry != nil { memory.makeRoom(forLong: entry, &snapshotter, &core, into: &effects) }
                    return
                }
                noteApplied(entry, outcome, into: &effects)
            }
            first = group.endIndex
        }
    }

    mutating func finishLongEntry(into effects: inout ReplicaEffects) {
        // The wait was no sign that this member lags.
        reads.extendExpiries(from: applier.extendsWaitsFrom(core), core)
        applier.noteBacklog(core)
        let long = applier.endLongEntry()
        upkeep.isDirty = true
        defer { effects.released = long.release() }
        // A leader's snapshot may have overtaken it.
        guard long.entry.index == core.keyspace.appliedIndex.next || core.limits.sabotage == .longEntryUndoesSnapshot else { return }
        do {
            let old = core.keyspace.frozen()
            let outcome = try long.commit(to: &core.keyspace)
            if core.limits.sabotage != .deletionNotCounted { memory.pins.noteLongEntry(from: old, to: core.keyspace) }
            noteApplied(long.entry, outcome, into: &effects)
        } catch {
            effects.failure = .unapplicable(error)
        }
    }

    private mutating func noteApplied(_ entry: Entry, _ outcome: Outcome, into effects: inout ReplicaEffects) {
        if core.limits.sabotage == .historyByWallClock { core.keyspace.ageHistory(to: core.input.wallMs) }
        record?.note(entry, core.keyspace)
        core.successionRecord.note(entry)
        if entry.kind != .command { upkeep.isDirty = true }
        if entry.isClientWrite { applier.lastWrite = entry.position }
        if entry.isMirrorProgress || applier.mirroredAt == nil { applier.mirroredAt = core.now }
        snapshotter.noteApplied(entry, core)
        memory.noteApplied(entry, &snapshotter, &core, into: &effects)
        leases.noteTouched(core)
        if entry.kind == .featureLevel, core.isWatched { effects.events.append(.featureLevelRaised(core.keyspace.featureLevel)) }
        writes.answer(entry, with: outcome, &core, into: &effects)
    }
}
