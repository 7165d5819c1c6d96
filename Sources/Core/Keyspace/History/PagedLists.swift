import Base

/// At `revision`, a range had `count` keys. No later entry changes that.
struct PageMark: Hashable, Sendable {
    let revision: UInt64
    let start: Bytes
    let end: Bytes?
    let count: Int
}

/// Remembers the count of the latest page of each list, so that the next page need not count the rest of the range again.
/// Forgetting a list only makes its next page slower.
public struct PagedLists: Sendable {
    static let capacity = 128
    private static let mostKeyBytes = 8 << 10

    /// Least recently used first.
    private(set) var marks: [PageMark] = []

    public init() {}

    /// The same query, with the count of the nearest earlier page.
    public func resuming(_ query: RangeQuery) -> RangeQuery {
        var query = query
        query.mark = nearest(to: query.keys, at: query.revision).map { marks[$0] }
        return query
    }

    /// `current`: the store's revision when the page was read.
    public mutating func note(_ page: KeyPage, of query: RangeQuery, current: UInt64) {
        // Sorted ranges are not paged by key, and etcd's locks send many of them.
        guard page.hasMore, query.order == nil, case .span(let start, let end) = query.keys else { return }
        guard start.count + (end?.count ?? 0) <= Self.mostKeyBytes else { return }
        let revision = query.revision == 0 ? current : query.revision
        if let replaced = nearest(to: query.keys, at: revision) ?? (marks.count == Self.capacity ? 0 : nil) { marks.remove(at: replaced) }
        marks.append(PageMark(revision: revision, start: start.compacted(), end: end?.compacted(), count: Int(page.count)))
    }

    private func nearest(to keys: KeyRange, at revision: UInt64) -> Int? {
        guard case .span(let start, let end) = keys, end.map({ start < $0 }) ?? true else { return nil }
        return marks.indices.filter { marks[$0].revision == revision && marks[$0].end == end && marks[$0].start <= start }
            .max { marks[$0].start < marks[$1].start }
    }
}
