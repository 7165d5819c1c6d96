import Admission
import Base
import Keyspace

/// The work that watchers may cause in one turn.
struct WatchBudget {
    private var looks: Int
    private var bytes: Int
    init(_ limits: WatchLimits) { (looks, bytes) = (limits.looksPerTurn, limits.bytesPerTurn) }
    var isLeft: Bool { looks > 0 && bytes > 0 }
    /// One change may concern very many audiences.
    var isOverdrawn: Bool { bytes < -(4 << 20) }
    mutating func spendOnMessage() { bytes -= 256 }
    mutating func spend(looks: Int) { self.looks -= looks }
    mutating func spend(on change: KeyChange) { bytes -= change.size }
}

/// A watcher that reads the history at its own pace.
struct WatchLaggard: Sendable, Identifiable {
    let id: WatchID
    let client: Flow
    let request: WatchRequest
    var cursor: ChangeCursor
    /// It has not heard yet where it begins.
    var isNew = false
    /// The revision after `cursor`, when that is too large for one turn.
    var reader: RevisionReader?

    /// Reads as much as the budget allows. Without a `reader`, the revision after `cursor` must not be compacted.
    mutating func read(_ keyspace: borrowing Keyspace, _ large: inout LargeRevisions, _ budget: inout WatchBudget) -> WatchNews {
        if let reader = reader.take() { return read(reader, &budget) }
        var changes: [KeyChange] = []
        var last: UInt64 = 0
        let (start, request) = (cursor.revision, request)
        keyspace.forEachChange(after: &cursor) { key, position in
            last = position
            budget.spend(looks: 1)
            if request.keys.contains(key), let change = keyspace.change(at: position, withBefore: request.form.wantsBefore),
                request.form.takes(change)
            {
                budget.spend(on: change)
                changes.append(change)
            }
            return budget.isLeft
        }
        let next = cursor.revision + 1
        var frozen = keyspace.revisionOfChange(at: last) == next ? large.freeze(next, in: keyspace) : nil
        let isCut = request.form.isWhole && changes.last?.revision == next
        // New values can make a revision too large for a turn although it is small in the history.
        if isCut, frozen == nil, cursor.revision == start { frozen = keyspace.freeze(revision: next) }
        if isCut || frozen != nil {
            changes.removeAll { $0.revision == next }
            cursor = ChangeCursor(after: next - 1)
        }
        if let frozen { reader = RevisionReader(frozen, of: request.keys, in: keyspace) }
        return WatchNews(watchers: [id], revision: cursor.revision, changes: changes)
    }

    private mutating func read(_ unread: RevisionReader, _ budget: inout WatchBudget) -> WatchNews {
        var (rest, changes) = (unread, [KeyChange]())
        let form = request.form
        if !form.isWhole || rest.isShort {
            rest.read(withBefore: form.wantsBefore) { change in
                budget.spend(looks: 1)
                if let change, form.takes(change) {
                    budget.spend(on: change)
                    changes.append(change)
                }
                return budget.isLeft
            }
        }
        if rest.isAtEnd || form.isWhole { cursor = ChangeCursor(after: rest.revision) } else { reader = rest }
        if form.isWhole, !rest.isAtEnd { return WatchNews(watchers: [id], revision: cursor.revision, large: unread) }
        return WatchNews(watchers: [id], revision: cursor.revision, changes: changes)
    }
}

extension WatchQueue<WatchLaggard> {
    mutating func append(_ laggard: Element) { append(laggard, of: laggard.client) }
}
