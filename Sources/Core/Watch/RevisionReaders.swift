import Base
import Keyspace

/// The watchers that are reading a large revision by themselves, and how far each has come.
struct RevisionReaders: Sendable {
    private struct Entry: Sendable, Identifiable {
        let id: WatchID
        let reader: RevisionReader
    }

    private static let reviewInterval = Interval.milliseconds(100)

    private var entries = Line<Entry>()
    private var nextReview = Instant.zero

    mutating func keep(_ reader: RevisionReader, for id: WatchID) { entries.append(Entry(id: id, reader: reader)) }

    mutating func take(of id: WatchID) -> RevisionReader? { entries.isEmpty ? nil : entries.remove(id)?.reader }

    /// A watcher that has stopped reading must not keep a compacted revision in memory for ever.
    mutating func dropOutgrown(_ keyspace: borrowing Keyspace, now: Instant) {
        guard !entries.isEmpty, now >= nextReview else { return }
        nextReview = now + Self.reviewInterval
        for entry in entries.all where keyspace.hasOutgrown(entry.reader) { _ = entries.remove(entry.id) }
    }

    /// Reads as much as the budget allows. A watcher that wants revisions whole gets the reader itself, unless it is read at once.
    mutating func read(_ unread: RevisionReader, for watcher: inout Watcher, _ budget: inout WatchBudget) -> WatchNews {
        let form = watcher.request.form
        var rest = unread
        var changes: [KeyChange] = []
        if !form.isWhole || rest.isShort {
            rest.read(withBefore: form.wantsBefore) { change in
                budget.spend(looks: 1)
                if var change, form.takes(change) {
                    budget.complete(&change, for: form, unread.rebuilds)
                    budget.spend(bytes: change.size)
                    changes.append(change)
                }
                return budget.isLeft
            }
        }
        if rest.isAtEnd || form.isWhole { watcher.revision = rest.revision } else { keep(rest, for: watcher.id) }
        if form.isWhole, !rest.isAtEnd { return WatchNews(watchers: [watcher.id], revision: watcher.revision, large: unread) }
        return WatchNews(watchers: [watcher.id], revision: watcher.revision, changes: changes)
    }
}
