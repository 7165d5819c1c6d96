@_spi(Sabotage) import Base
import Keyspace

/// Watchers that share one cursor, so that each change is read once for all of them.
///
/// Invariant: between steps the cursor is at the end of a revision, and every audience has been given all its changes up to there.
struct WatcherGroup: Sendable {
    /// What one step did. The caller finds the watchers that have left the group a new place.
    struct Step {
        var budget: WatchBudget
        /// The changes that it has read, how many of them concerned somebody, and the looks that the search took.
        var changes = 0
        var matches = 0
        var looks = 0
        /// Watchers that must read a revision by themselves, because it is too large for a step.
        var readers: [(id: WatchID, reader: RevisionReader)] = []
        /// Audiences whose deliveries, and not the search for them, used up the step.
        var dense: [[WatchID]] = []
    }

    /// A larger change is copied for a few watchers at a time, if the copies would exceed one of the two limits.
    private static let smallChangeBytes = 4 << 10
    private static let mostEncodedBytes = 4 << 20
    private static let mostCopiedBytes = 64 << 20

    private(set) var cursor = ChangeCursor(after: 0)
    private var audiences = Audiences()
    private var pending = PendingWatchers()
    /// Kept between steps for their capacity.
    private var matched: [UInt64] = []
    private var touched: [UInt64] = []

    var isEmpty: Bool { audiences.isEmpty && pending.isEmpty }
    /// Without those that are pending.
    var watchers: [WatchID] { audiences.all.numbers { _ in true }.flatMap { audiences.all[$0]?.watchers ?? [] } }

    func isBehind(_ revision: UInt64) -> Bool { !audiences.isEmpty && cursor.revision < revision || pending.firstRevision <= revision }

    /// The revision through which one of its watchers has all its changes.
    func progress(of watcher: borrowing Watcher) -> UInt64 { watcher.audience == nil ? watcher.revision : cursor.revision }

    func lastChanges(of watcher: borrowing Watcher) -> Instant { watcher.audience.flatMap { audiences.all[$0]?.toldAt } ?? .zero }

    /// The watcher must not be behind the cursor.
    mutating func add(_ id: WatchID, _ table: inout WatcherTable) {
        if table[id].revision > cursor.revision { pending.insert(id, after: table[id].revision) } else { audiences.join(id, &table) }
    }

    mutating func remove(_ id: WatchID, _ table: inout WatcherTable) {
        guard table[id].audience != nil else { return pending.remove(id) }
        table[id].revision = cursor.revision
        audiences.leave(id, &table)
    }

    /// Reads on towards revision `end`, and admits each pending watcher when the cursor reaches its revision.
    mutating func advance(
        through end: UInt64, in keyspace: borrowing Keyspace, _ table: inout WatcherTable, _ large: inout LargeRevisions,
        _ limits: WatchLimits, now: Instant, into news: inout [WatchNews]
    ) -> Step {
        var step = Step(budget: WatchBudget(limits))
        while step.budget.isLeft {
            let stop = min(end, pending.firstRevision)
            if audiences.isEmpty, cursor.revision < stop {
                cursor = stop == keyspace.revision ? keyspace.present : ChangeCursor(after: stop)
            }
            if pending.firstRevision <= cursor.revision, let id = pending.popFirst() {
                step.budget.spendOnMove()
                audiences.join(id, &table)
            } else if cursor.revision >= end {
                break
            } else if cursor.revision + 1 < keyspace.earliestChange {
                endCompacted(keyspace, &table, limits, into: &news)
            } else if let frozen = scan(through: stop, in: keyspace, &large, limits, now, &step, into: &news) {
                skip(frozen, in: keyspace, &table, &step)
            }
        }
        return step
    }

    private mutating func endCompacted(
        _ keyspace: borrowing Keyspace, _ table: inout WatcherTable, _ limits: WatchLimits, into news: inout [WatchNews]
    ) {
        if limits.sabotage == .watchSkipsCompacted {
            cursor = ChangeCursor(after: keyspace.compactedRevision)
            return
        }
        let ended = watchers
        news.append(WatchNews(watchers: ended, revision: cursor.revision, ending: .compacted(earliest: keyspace.compactedRevision)))
        audiences = Audiences()
        for id in ended {
            table[id].audience = nil
            table[id].revision = cursor.revision
            table.move(id, to: .ended)
        }
    }

    /// Turns whole revisions into news. Returns the revision at which it stopped, if that is too large for a step of its own.
    private mutating func scan(
        through end: UInt64, in keyspace: borrowing Keyspace, _ large: inout LargeRevisions, _ limits: WatchLimits, _ now: Instant,
        _ step: inout Step, into news: inout [WatchNews]
    ) -> FrozenRevision? {
        var budget = WatchBudget(limits)
        var moved = cursor
        var first: UInt64 = 0
        var last: UInt64 = 0
        var changes = 0
        var isTooWide = false
        keyspace.forEachChange(after: &moved, through: end) { key, position in
            if first == 0 { first = position }
            last = position
            changes += 1
            matched.removeAll(keepingCapacity: true)
            budget.spend(looks: audiences.match(key, keyspace.kindOfChange(at: position), into: &matched))
            guard !matched.isEmpty else { return budget.isLeft }
            step.matches += 1
            isTooWide = !gather(position, in: keyspace, limits, &budget)
            return budget.isLeft && !isTooWide
        }
        step.changes += changes
        step.looks += limits.looksPerTurn - budget.looks
        step.budget.spend(looks: limits.looksPerTurn - budget.looks + 1, bytes: limits.bytesPerTurn - budget.bytes)
        let reached = keyspace.revisionOfChange(at: last)
        var frozen: FrozenRevision?
        cursor = moved
        if isTooWide || reached > moved.revision {
            cursor = ChangeCursor(after: reached - 1)
            // A large revision is frozen at once, because a compaction may follow it in the next turn.
            frozen = large.freeze(reached, in: keyspace)
            let needsMoreThanAStep = isTooWide || keyspace.revisionOfChange(at: first) == reached
            if frozen == nil, needsMoreThanAStep { frozen = keyspace.freeze(revision: reached) }
        }
        flush(denseFrom: budget.bytes > 0 ? .max : changes / 4, limits, now, &step, into: &news)
        return frozen
    }

    /// Gives a change to the audiences in `matched`. Returns false if it is too large to be sent to all of them at once.
    private mutating func gather(_ position: UInt64, in keyspace: borrowing Keyspace, _ limits: WatchLimits, _ budget: inout WatchBudget)
        -> Bool
    {
        var plain: KeyChange?
        var withBefore: KeyChange?
        var encodedBytes = 0
        var copiedBytes = 0
        for number in matched {
            let fits = audiences.all.update(number) { audience in
                let form = audience.form
                var found = !form.wantsValues ? nil : form.wantsBefore ? withBefore.take() : plain.take()
                if case nil = found { found = keyspace.change(at: position, withBefore: form.wantsBefore) }
                guard var change = consume found else { return true }
                budget.complete(&change, for: form, keyspace.rebuilds)
                if form.wantsValues, matched.count > 1 {
                    if form.wantsBefore { withBefore = change } else { plain = change }
                }
                let size = change.size
                if audience.changes.isEmpty { touched.append(number) }
                audience.changes.append(consume change)
                // A turn sends the news to this many watchers, so a crowd gets shorter messages.
                budget.spend(bytes: size * (1 + min(audience.count, limits.messagesPerTurn) / 128))
                encodedBytes += size
                copiedBytes += size * audience.count
                return size <= Self.smallChangeBytes || encodedBytes - size < Self.mostEncodedBytes && copiedBytes < Self.mostCopiedBytes
            }
            guard fits == true else { return false }
        }
        return true
    }

    /// Turns the gathered changes into news. Those of an unfinished revision are dropped, and read again.
    private mutating func flush(denseFrom: Int, _ limits: WatchLimits, _ now: Instant, _ step: inout Step, into news: inout [WatchNews]) {
        let revision = cursor.revision
        for number in touched {
            _ = audiences.all.update(number) { audience in
                var changes = exchange(&audience.changes, with: [])
                while limits.sabotage != .revisionSplit, !changes.isEmpty, changes[changes.count - 1].revision > revision {
                    changes.removeLast()
                }
                guard !changes.isEmpty else { return }
                audience.toldAt = now
                news.append(WatchNews(watchers: audience.watchers, revision: revision, changes: changes))
                if changes.count * audience.count >= denseFrom { step.dense.append(audience.watchers) }
            }
        }
        touched.removeAll(keepingCapacity: touched.count <= 1_024)
    }

    /// Moves the cursor past a large revision. The watchers that it concerns leave the group, and the others do not wait for them.
    private mutating func skip(_ frozen: FrozenRevision, in keyspace: borrowing Keyspace, _ table: inout WatcherTable, _ step: inout Step) {
        for number in audiences.concerned(by: frozen, table) {
            guard let ids = audiences.all[number]?.watchers else { continue }
            let reader = RevisionReader(frozen, of: table[ids[0]].request.keys, in: keyspace)
            for id in ids {
                remove(id, &table)
                table.move(id, to: .held)
                step.readers.append((id, reader))
            }
        }
        cursor = ChangeCursor(after: frozen.revision)
    }
}
