import Base

/// What is asked of the keys of a range, as etcd's Range asks it.
public struct RangeQuery: Hashable, Sendable {
    public enum Content: UInt8, Sendable, CaseIterable { case values, keysAlone, count }

    public var keys: KeyRange
    /// As of which revision; 0: of now.
    public var revision: UInt64 = 0
    /// At most so many keys; 0: all.
    public var limit: UInt64 = 0
    public var content = Content.values
    /// Nil: as they stand, by their keys.
    public var order: Order?
    /// Only keys that such a revision created, and such a one last changed.
    public var created = Revisions()
    public var modified = Revisions()
    /// From `PagedLists`. It never changes the result, and is not encoded.
    var mark: PageMark?

    public struct Order: Hashable, Sendable {
        /// The numbers are etcd's.
        public enum Target: UInt8, Sendable, CaseIterable { case key, version, created, modified, value }

        public var target: Target
        public var isDescending: Bool
        /// The keys are cut to the limit, and one more, before they are sorted: so etcd does when no direction is given.
        public var isAfterLimit: Bool

        public init(by target: Target, isDescending: Bool = false, isAfterLimit: Bool = false) {
            self.target = target
            self.isDescending = isDescending
            self.isAfterLimit = isAfterLimit
        }
    }

    /// From `first` to `last`; none when `last` is the lower one.
    public struct Revisions: Hashable, Sendable {
        public var first: UInt64
        public var last: UInt64

        public init(from first: UInt64 = 0, through last: UInt64 = .max) {
            self.first = first
            self.last = last
        }

        var isAll: Bool { first == 0 && last == .max }
        func contains(_ revision: UInt64) -> Bool { first <= revision && revision <= last }
    }

    public init(_ keys: KeyRange, at revision: UInt64 = 0, limit: UInt64 = 0, _ content: Content = .values) {
        self.keys = keys
        self.revision = revision
        self.limit = limit
        self.content = content
    }
}

/// Keys with what is known of them.
public struct KeyPage: Hashable, Sendable {
    /// Without values when these were not asked for.
    public var entries: [KeyEntry] = []
    /// Of all keys of the range, those included that filters and the limit have left out.
    public var count: UInt64 = 0
    /// The limit has left out some.
    public var hasMore = false

    public init(_ entries: [KeyEntry] = [], count: UInt64 = 0, hasMore: Bool = false) {
        self.entries = entries
        self.count = count
        self.hasMore = hasMore
    }

    /// See `OperationResult.size`.
    var size: Int { 16 + sum { $0.pointee.size } }

    /// Lends each entry. A copy would count a reference to its value, which is a cache miss.
    @inline(__always)
    func sum(_ term: (UnsafePointer<KeyEntry>) -> Int) -> Int {
        entries.withUnsafeBufferPointer { entries in
            guard let start = entries.baseAddress else { return 0 }
            return entries.indices.reduce(0) { $0 + term(start + $1) }
        }
    }
}

extension KeyEntry {
    var size: Int { 48 + key.count + valueSize }
}

extension OperationResult {
    /// See `KeyEntry.rebuild`.
    mutating func rebuild() -> Int {
        guard case .range(var page) = self else { return 0 }
        // Otherwise the entries would be shared, and so copied.
        self = .pong
        defer { self = .range(page) }
        return page.entries.rebuild()
    }
}

extension FrozenKeyspace {
    /// Answers a query, however much it asks for: on a thread that nobody waits for. The page's old values are not rebuilt.
    public func find(_ query: RangeQuery) throws(OperationFailure) -> KeyPage {
        var budget = Int.max
        var rebuilt = 0
        defer { rebuilds.charge(rebuilt) }
        return try contents.find(query, at: 0, maxBytes: .max, isLogged: false, &budget, rebuilt: &rebuilt)
    }
}

extension KeyspaceContents {
    /// `budget`: how many keys and changes it may look at; it gets smaller by those that it did look at, which are the same in every
    /// member if `isLogged`. The page's old values are not rebuilt; `rebuilt` grows by the bytes that sorting them takes.
    func find(_ query: RangeQuery, at number: Int, maxBytes: Int, isLogged: Bool, _ budget: inout Int, rebuilt: inout Int)
        throws(OperationFailure) -> KeyPage
    {
        if query.revision > 0 {
            if let reason = objection(to: query.revision) { throw OperationFailure(operation: number, reason: reason) }
            budget -= RangeQuery.pastCost
        }
        // As it is now.
        let revision = query.revision == self.revision ? 0 : query.revision
        var page = KeyPage()
        if case .key(let key) = query.keys {
            budget -= 1
            if let found = revision == 0 ? map.record(for: key).map({ PastRecord($0) }) : pastRecord(for: key, at: revision) {
                page.count = 1
                if query.content != .count, query.takes(found.record) { page.entries.append(found.entry) }
            }
        } else {
            guard let count = isLogged || revision == 0 ? count(query.keys, at: revision, &budget) : countPast(query, &budget) else {
                throw OperationFailure(operation: number, reason: .looksTooMuch)
            }
            page.count = UInt64(count)
            if query.content != .count {
                guard budget > 0 else { throw OperationFailure(operation: number, reason: .looksTooMuch) }
                // An entry must use the same budget in every release, so only other reads take the short cuts.
                let narrow = isLogged || revision > 0 ? query : narrowedToLastKeys(query, among: count)
                page.entries = try collect(
                    narrow, among: count, at: revision, maxBytes: maxBytes, number: number, isLogged: isLogged, &budget)
            }
        }
        if featureLevel >= .successions { budget -= page.costOfSorting(query) }
        guard budget >= 0 else { throw OperationFailure(operation: number, reason: .looksTooMuch) }
        rebuilt += page.finish(query)
        return page
    }

    /// A query for the last few keys of a range needs only those, and one more.
    private func narrowedToLastKeys(_ query: RangeQuery, among count: Int) -> RangeQuery {
        guard query.order == RangeQuery.Order(by: .key, isDescending: true), !query.isFiltered, query.limit > 0, query.limit < count
        else { return query }
        let (start, end) = query.keys.bounds
        var narrow = query
        narrow.keys = .span(from: map.key(count - Int(query.limit) - 1, placesAfter: start), before: end)
        return narrow
    }

    /// What the filters leave: one more than the limit allows, unless all are needed. Unless `isLogged`, it drops the entries that the
    /// order and the limit would drop later.
    private func collect(
        _ query: RangeQuery, among count: Int, at revision: UInt64, maxBytes: Int, number: Int, isLogged: Bool, _ budget: inout Int
    ) throws(OperationFailure) -> [KeyEntry] {
        var scan = KeyScan(query.keys, limit: query.scanLimit, at: revision)
        scan.isLogged = isLogged
        var entries: [KeyEntry] = []
        var best = !isLogged && query.needsAll && query.limit < count / 4 ? BestEntries(query) : nil
        if !query.isFiltered, best == nil { entries.reserveCapacity(min(count, budget, Int(clamping: scan.remaining))) }
        var (looked, extra) = (0, 0)
        // Swift 6.3 would copy all of `self` and of `query` for each key, if the closure named them.
        let (level, created, modified) = (featureLevel, query.created, query.modified)
        scan.next(in: self, maxKeys: budget, maxBytes: maxBytes, &budget) { found in
            let record = found.record
            looked += 1
            extra += level.surcharge(ofKey: record.withKey(\.count))
            guard created.contains(record.created), modified.contains(record.modified) else { return 0 }
            if let bytes = best?.offer(found, to: &entries) { return bytes }
            entries.append(found.entry)
            return found.cellBytes
        }
        // Of the past, the scan has taken them off itself.
        budget -= extra + (revision == 0 ? looked : 0)
        guard scan.isFinished else {
            throw OperationFailure(operation: number, reason: budget > 0 ? .resultTooLarge : .looksTooMuch)
        }
        return entries
    }

    /// How many keys of a range there are, or were at a revision (0: now). What came and went since then is told by the changes, each of
    /// which counts. Nil when the budget does not last.
    func count(_ keys: KeyRange, at revision: UInt64, _ budget: inout Int) -> Int? {
        let (start, end) = keys.bounds
        var count = map.count(from: start, before: end)
        guard revision > 0 else { return count }
        let level = featureLevel
        history.forEachChange(after: revision) { change, key in
            budget -= 1 + level.surcharge(ofKey: key.count)
            let wasThere = change.flags.contains(.existed)
            if wasThere == change.flags.contains(.deletes), keys.contains(key) { count += wasThere ? 1 : -1 }
            return budget >= 0
        }
        return budget >= 0 ? count : nil
    }
}

extension RangeQuery {
    public var isFiltered: Bool { !created.isAll || !modified.isAll }
    /// Such a query must rebuild all old values of its range, and hold them at once.
    public var sortsByValue: Bool { order?.target == .value && content != .count }

    fileprivate var needsAll: Bool { isFiltered || order.map { !$0.isAfterLimit } ?? false }
    /// One more key than the limit shows whether there are more; 0: all.
    var scanLimit: UInt64 { needsAll || limit == 0 ? 0 : limit &+ 1 }

    fileprivate func takes(_ record: Record) -> Bool { created.contains(record.created) && modified.contains(record.modified) }
}

extension KeyPage {
    /// In keys that are looked at: four comparisons count as one, and so do 512 bytes that are compared.
    fileprivate func costOfSorting(_ query: RangeQuery) -> Int {
        guard let target = query.order?.target, entries.count > 1 else { return 0 }
        let bytes = entries.reduce(0) { $0 + (target == .key ? $1.key.count : target == .value ? $1.valueSize : 0) }
        return query.limit == 1
            ? bytes / Keyspace.bytesPerWork
            : (entries.count / 4 + bytes / Keyspace.bytesPerWork) * (Int.bitWidth - entries.count.leadingZeroBitCount)
    }

    /// Sorts, cuts and strips what was found. Returns the bytes that it rebuilt.
    fileprivate mutating func finish(_ query: RangeQuery) -> Int {
        var rebuilt = 0
        if let order = query.order, query.sortsByValue, entries.deferredBytes > 0 {
            // The page must not keep the copies, since its client may read slowly.
            var whole = entries
            rebuilt = whole.rebuild()
            entries = whole.indices.sorted { order.precedes(whole[$0], whole[$1]) }.map { entries[$0] }
        } else if let order = query.order {
            // Stable: where the target is equal, keys stay in their order.
            // etcd's locks ask only for the first.
            if query.limit == 1, let first = entries.min(by: order.precedes) {
                entries[0] = first
            } else {
                entries.sort(by: order.precedes)
            }
        }
        if query.limit > 0, UInt64(entries.count) > query.limit {
            entries.removeSubrange(Int(query.limit)...)
            hasMore = true
        }
        if query.content == .keysAlone { for place in entries.indices { entries[place].value = .data(Bytes()) } }
        return rebuilt
    }
}

/// Keeps the first entries in an order, and one more than the limit, without holding all of a range.
private struct BestEntries {
    private let order: RangeQuery.Order
    private let most: Int
    /// The last of those that were kept. An entry that does not precede it is not needed.
    private var cutoff: KeyEntry?

    /// Only for orders by a number: comparing keys or values would have to count against the budget.
    init?(_ query: RangeQuery) {
        guard let order = query.order, order.target != .key, order.target != .value, query.limit > 0 else { return nil }
        self.order = order
        most = Int(query.limit) + 1
    }

    /// Returns the bytes that the record adds.
    mutating func offer(_ found: PastRecord, to entries: inout [KeyEntry]) -> Int {
        let entry = found.entry
        guard cutoff.map({ order.precedes(entry, $0) }) ?? true else { return 0 }
        entries.append(entry)
        if entries.count == 2 * most {
            entries.sort(by: order.precedes)
            entries.removeLast(most)
            cutoff = entries.last
        }
        return found.cellBytes
    }
}

extension RangeQuery.Order {
    fileprivate func precedes(_ a: KeyEntry, _ b: KeyEntry) -> Bool { isDescending ? target.isLess(b, a) : target.isLess(a, b) }
}

extension RangeQuery.Order.Target {
    fileprivate func isLess(_ a: KeyEntry, _ b: KeyEntry) -> Bool {
        switch self {
        case .key: a.key < b.key
        case .version: a.version < b.version
        case .created: a.created < b.created
        case .modified: a.modified < b.modified
        case .value: a.value.bytes < b.value.bytes
        }
    }
}

extension Value {
    /// Data, or a list as it is packed.
    fileprivate var bytes: Bytes {
        switch self {
        case .data(let bytes): bytes
        case .list(let items): items.packed
        }
    }
}
