@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Storage

/// What another member sends is checked before Raft hears it. Entries that this program could not apply may be committed by
/// others all the same, and then nothing can be done about them: so they never get into its log.
struct EntryScreen: ~Copyable {
    /// When an AppendEntries was last heard without some of its entries.
    private var screenedAt = Instant.zero
    /// The entry that was last refused for what it is, so that it is told once.
    private var refusedEntry: Index = 0

    /// Takes out of each AppendEntries what may not be appended, from the first such entry on. The message still says who leads,
    /// and its answer how far this log goes.
    ///
    /// That is heard once in half a heartbeat. Others that would be cut are as good as lost: answered, each would bring the
    /// next at once.
    mutating func filter(
        _ room: inout DiskRoom, _ snapshotter: borrowing Snapshotter, _ core: inout ReplicaCore, into effects: inout ReplicaEffects
    ) {
        let pause = Interval(nanoseconds: core.raft.parameters.heartbeatInterval.nanoseconds / 2)
        var kept = 0
        for place in core.input.messages.indices {
            // Most messages have no entries: they are left where they are.
            if kept == place, !core.input.messages[place].hasEntries {
                kept += 1
                continue
            }
            if let first = firstUnfit(in: core.input.messages[place], &room, snapshotter, core, into: &effects) {
                guard core.now >= screenedAt + pause, case .appendEntries(var append) = core.input.messages[place].body else { continue }
                screenedAt = core.now
                append.entries.removeSubrange(first...)
                core.input.messages[place].body = .appendEntries(append)
            }
            if kept < place { core.input.messages.swapAt(kept, place) }
            kept += 1
        }
        if kept < core.input.messages.count { core.input.messages.removeSubrange(kept...) }
    }

    /// The place of the first entry that may not be appended here; nil when all may, as nearly always.
    private mutating func firstUnfit(
        in message: Message, _ room: inout DiskRoom, _ snapshotter: borrowing Snapshotter, _ core: borrowing ReplicaCore,
        into effects: inout ReplicaEffects
    ) -> Int? {
        guard case .appendEntries(let append) = message.body else { return nil }
        let entries = append.entries.span
        for place in entries.indices {
            // On a full disk the rest of the last segment is kept for what the cluster needs to go on: terms, votes, no-ops,
            // configurations. A follower that took commands until nothing more fits could not even vote; so it takes none, as
            // a leader proposes none, until there is space.
            if core.storage.isFull || snapshotter.isShortOfRoom(core), [.command, .lease, .mirror].contains(entries[place].kind) {
                room.noteRefusedEntries(leaderCommit: append.leaderCommit)
                return place
            }
            guard core.limits.sabotage != .unknownEntryTaken, let objection = objection(to: entries[place], core) else { continue }
            let index = entries[place].index
            if index != refusedEntry, core.isWatched {
                effects.events.append(.entryRefused(index: index, from: message.from, objection))
            }
            refusedEntry = index
            return place
        }
        return nil
    }

    private func objection(to entry: Entry, _ core: borrowing ReplicaCore) -> EntryObjection? {
        guard entry.packed.count <= core.storage.maxEntryBytes else { return .tooLarge(entry.packed.count) }
        return Keyspace.objection(to: entry, at: core.limits.featureLevel)
    }
}
