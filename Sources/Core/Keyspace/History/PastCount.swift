import Base

/// The cheapest way to count a range at an earlier revision (docs/internals/decisions/keyspace.md).
///
/// Only for reads: the cost differs between members, so it must not decide the result of an entry.
struct PastCount {
    enum Method: Equatable {
        /// The current count, corrected by the creations and deletions since.
        case turnover
        /// Examines each key and tombstone of the range.
        case walk
        /// The count of an earlier page, less the keys between that page's start and this one's.
        case resume(PageMark)
    }

    /// A walk reads only the leaves, and none of the keys.
    fileprivate static let walkedPerWork = 4

    private(set) var method = Method.turnover
    /// A lower bound, in the unit of `Keyspace.work`.
    private(set) var work: Int

    /// O(log n).
    init(_ keys: KeyRange, at revision: UInt64, after mark: PageMark? = nil, in contents: borrowing KeyspaceContents) {
        work = contents.history.leastTurnover(after: revision)
        let (start, end) = keys.bounds
        if work > 0 { consider(.walk, keys: contents.keysAndTombstones(from: start, before: end)) }
        if work > 0, let mark { consider(.resume(mark), keys: contents.keysAndTombstones(from: mark.start, before: start)) }
    }

    private mutating func consider(_ other: Method, keys: Int) {
        if keys / Self.walkedPerWork < work { (method, work) = (other, keys / Self.walkedPerWork) }
    }
}

extension KeyspaceContents {
    /// How many keys the query's range had at its revision. Nil when the budget does not last.
    func countPast(_ query: RangeQuery, _ budget: inout Int) -> Int? {
        let plan = PastCount(query.keys, at: query.revision, after: query.mark, in: self)
        guard plan.work <= budget else { return nil }
        let (start, end) = query.keys.bounds
        let count: Int
        switch plan.method {
        case .turnover:
            var unread = history.pieceIndices(after: query.revision)
            count = map.count(from: start, before: end) - history.netCreations(in: query.keys, after: query.revision, &unread, &budget)
        case .walk: count = walk(from: start, before: end, at: query.revision, &budget)
        case .resume(let mark): count = mark.count - walk(from: mark.start, before: start, at: query.revision, &budget)
        }
        return budget >= 0 ? max(count, 0) : nil
    }

    fileprivate func keysAndTombstones(from start: Bytes, before end: Bytes?) -> Int {
        map.count(from: start, before: end) + history.deleted.count(from: start, before: end)
    }

    /// Counts the keys that existed at a revision, until `budget` is overdrawn.
    private func walk(from start: Bytes, before end: Bytes?, at revision: UInt64, _ budget: inout Int) -> Int {
        var count = 0
        for tree in [map, history.deleted] {
            tree.forEachLeaf(from: start, before: end) { records, places in
                for place in places {
                    let lineage = records.lineage(place)
                    if lineage.version > 0, lineage.created <= revision {
                        count += 1
                    } else if records.holdings[place].modified > revision {
                        budget -= 1
                        if history.change(holding: revision, upTo: lineage.last) != nil { count += 1 }
                    }
                }
                budget -= places.count / PastCount.walkedPerWork
                return budget >= 0
            }
        }
        return count
    }
}
