@_spi(Sabotage) import Base
import Keyspace

// How unsynced watchers catch up. They read no further than the synced group's cursor, where they join that group.
extension Watchers {
    mutating func catchUp(_ keyspace: borrowing Keyspace, now: Instant, into news: inout [WatchNews]) {
        var newcomers: [WatchID] = []
        var budget = WatchBudget(limits)
        var left = queue.count
        while left > 0, budget.isLeft, let id = queue.popFirst() {
            left -= 1
            budget.spendOnMove()
            table.move(id, to: .held)
            if table[id].isNew { newcomers.append(id) }
            if let found = readAlone(id, keyspace, &budget) {
                table[id].isNew = false
                news.append(found)
            }
        }
        if let number = passes.beginTurn(now: now) {
            advancePass(number, keyspace, now: now, into: &news)
            passes.endTurn(of: number, now: now)
        }
        let hasNewcomers = !newcomers.isEmpty || !unreported.isEmpty
        if hasNewcomers { for found in news { for id in found.watchers { table[id].isNew = false } } }
        budget = WatchBudget(limits)
        while budget.isLeft, let id = unreported.popFirst() {
            budget.spendOnMove()
            // A watcher that has left the synced group gets its report when it comes through the queue.
            if table[id].place == .synced { newcomers.append(id) }
        }
        // Every watcher hears something at once, which tells its client where it begins.
        for id in newcomers where exchange(&table[id].isNew, with: false) { news.report(progress(ofPlaced: id), to: id) }
    }

    /// One turn of a queued watcher: it reads what needs no search, and moves on to a group if nothing of that kind is left.
    private mutating func readAlone(_ id: WatchID, _ keyspace: borrowing Keyspace, _ budget: inout WatchBudget) -> WatchNews? {
        if limits.sabotage == .watchSkipsCompacted { table[id].revision = max(table[id].revision, keyspace.compactedRevision) }
        if limits.sabotage == .futureWatchGoesBack { table[id].revision = min(table[id].revision, synced.cursor.revision) }
        let revision = table[id].revision
        let reader = readers.take(of: id)
        var found: WatchNews?
        if revision >= synced.cursor.revision {
            place(id, keyspace)
        } else if let key = table[id].request.keys.only, revision >= keyspace.compactedRevision {
            found = readVersions(of: key, for: id, keyspace, &budget)
            if table[id].revision < synced.cursor.revision { enqueue(id) } else { place(id, keyspace) }
        } else if let reader, !keyspace.hasOutgrown(reader) {
            found = readers.read(reader, for: &table[id], &budget)
            if table[id].revision < synced.cursor.revision { enqueue(id) } else { place(id, keyspace) }
            // A client that has parts of a revision waits to hear that it is complete.
            if !table[id].request.form.isWhole, table[id].revision > revision { return found }
        } else if revision + 1 < keyspace.earliestChange {
            table.move(id, to: .ended)
            return WatchNews(watchers: [id], revision: revision, ending: .compacted(earliest: keyspace.compactedRevision))
        } else {
            place(id, keyspace)
        }
        return found?.changes.isEmpty == false || found?.large != nil ? found : nil
    }

    /// The versions of a key are linked, so its watcher needs no pass.
    private mutating func readVersions(of key: Bytes, for id: WatchID, _ keyspace: borrowing Keyspace, _ budget: inout WatchBudget)
        -> WatchNews
    {
        let form = table[id].request.form
        var reached = synced.cursor.revision
        var changes: [KeyChange] = []
        keyspace.forEachChange(of: key, after: table[id].revision, withBefore: form.wantsBefore) { change in
            guard change.revision <= reached else { return false }
            changesRead += 1
            budget.spend(looks: 4)
            if form.takes(change) {
                var change = change
                budget.complete(&change, for: form, keyspace.rebuilds)
                budget.spend(bytes: change.size)
                changes.append(change)
            }
            if !budget.isLeft { reached = change.revision }
            return budget.isLeft
        }
        table[id].revision = reached
        return WatchNews(watchers: [id], revision: reached, changes: changes)
    }

    private mutating func place(_ id: WatchID, _ keyspace: borrowing Keyspace) {
        guard table[id].revision >= synced.cursor.revision else { return passes.add(id, &table, keyspace) }
        table.move(id, to: .synced)
        synced.add(id, &table)
    }

    private mutating func advancePass(_ number: UInt64, _ keyspace: borrowing Keyspace, now: Instant, into news: inout [WatchNews]) {
        let end = synced.cursor.revision
        var leavers: [WatchID] = []
        var dense: [[WatchID]] = []
        let step = passes.update(number) { pass in
            let step = pass.group.advance(through: end, in: keyspace, &table, &large, limits, now: now, into: &news)
            pass.misses += max(0, step.looks - 20 * step.matches)
            if !pass.group.isBehind(end) {
                var leaving = pass.leaving.take() ?? pass.group.watchers.reversed()
                var budget = WatchBudget(limits)
                while budget.isLeft, let id = leaving.popLast() {
                    budget.spendOnMove()
                    leavers.append(id)
                }
                pass.leaving = leaving
            } else if pass.client == nil {
                if pass.leaving == nil { dense = step.dense }
            } else if step.changes > 8 * step.matches, step.budget.looks <= 0 {
                // Its watchers have reached a quiet part of the history, where a search of their own no longer pays.
                leavers = pass.group.watchers
            }
            return step
        }
        if let step { settle(step) }
        passes.separate(dense, from: number, &table)
        for id in leavers where table.contains(id) && table[id].place == .pass(number) {
            detach(id)
            place(id, keyspace)
        }
    }
}
