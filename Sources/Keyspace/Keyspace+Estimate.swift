import Base

extension Keyspace {
    /// Comparing or sending so many bytes is one unit of `work`, as listing one key is. Entries are refused by this number, so
    /// another value needs another feature level.
    static let bytesPerWork = 512
    /// Copying costs more, as it takes fresh memory.
    static let copiedBytesPerWork = 128

    /// How many keys a command would look at in the store as it is, counted up to `most`. An estimate, in O(log n) for each range.
    /// Each 512 bytes of a value that is read or appended to by its key count as one.
    public borrowing func keys(seenBy command: Command, most: Int) -> Int {
        var left = most
        switch command {
        case .single(let operation): contents.estimate(operation, &left)
        case .transaction(let transaction): contents.estimate(transaction, &left)
        }
        return most - max(left, 0)
    }
}

extension Command {
    /// Whether it may look at more keys than it names.
    public var hasRange: Bool {
        switch self {
        case .single(let operation): operation.hasRange
        case .transaction(let transaction): transaction.hasRange
        }
    }
}

extension Transaction {
    public var hasRange: Bool {
        conditions.contains { $0.keys.only == nil } || operations.contains(where: \.hasRange) || otherwise.contains(where: \.hasRange)
    }
}

extension Operation {
    fileprivate var hasRange: Bool {
        switch self {
        case .transact(let inner): inner.hasRange
        case .past(_, let inner): inner.hasRange
        case .keys: true
        case .range(let query): query.keys.only == nil
        case .deleteRange(let keys, _): keys.only == nil
        case .ping, .get, .set, .setLeased, .strlen, .delete, .append, .appendItem, .put: false
        }
    }
}

extension KeyspaceContents {
    fileprivate func estimate(_ transaction: Transaction, _ left: inout Int) {
        for condition in transaction.conditions where left >= 0 { left -= size(of: condition.keys) }
        for operation in transaction.operations where left >= 0 { weigh(operation, &left) }
        for operation in transaction.otherwise where left >= 0 { weigh(operation, &left) }
    }

    /// Sorting or deleting a key costs many times as much as passing it. A transaction that fails has deleted its keys for nothing, and
    /// may do so again.
    private func weigh(_ step: Operation, _ left: inout Int) {
        let before = left
        estimate(step, &left)
        let weight =
            switch step {
            case .range(let query) where query.order != nil && query.limit != 1: Self.sortOrDeleteWeight
            case .deleteRange: Self.sortOrDeleteWeight
            default: 1
            }
        left = before - (before - left) * weight
    }

    private static let sortOrDeleteWeight = 25

    /// `read` refuses a range by this estimate, so all versions must compute the same. `weigh` may change.
    func estimate(_ operation: Operation, _ left: inout Int) {
        switch operation {
        case .transact(let inner): estimate(inner, &left)
        case .past(_, let inner): estimate(inner, &left)
        case .keys(let prefix, _, let limit): left -= size(of: .prefix(prefix), limit: limit)
        case .deleteRange(let keys, _): left -= size(of: keys)
        case .get(let key), .append(let key, _), .appendItem(let key, _): left -= weight(ofValueOf: key)
        case .range(let query) where query.keys.only == nil:
            if query.content != .count { left -= size(of: query.keys, limit: query.order == nil && !query.isFiltered ? query.limit : 0) }
            // A count in the past looks at every change since then.
            if query.revision > 0, query.revision < revision { left -= Int(revision - query.revision) }
        case .range(let query) where query.content == .values: left -= query.keys.only.map(weight) ?? 0
        default: break
        }
    }

    private func weight(ofValueOf key: Bytes) -> Int { (map.record(for: key)?.valueSize ?? 0) / Keyspace.bytesPerWork }

    /// How many deleted keys the operation's scans of the past may walk over. Compacted ones count towards no budget (`KeyScan.next`).
    func tombstones(seenBy operation: Operation) -> Int {
        let keys: KeyRange
        switch operation {
        case .transact(let inner): return inner.sum(tombstones)
        case .past(_, .keys(let prefix, _, _)): keys = .prefix(prefix)
        case .range(let query) where query.revision > 0: keys = query.keys
        default: return 0
        }
        let (start, end) = keys.bounds
        return history.deleted.count(from: start, before: end)
    }

    private func size(of keys: KeyRange, limit: UInt64 = 0) -> Int {
        guard case .span(let start, let end) = keys else { return 0 }
        return 1 + min(map.count(from: start, before: end), limit == 0 ? .max : Int(clamping: limit))
    }
}

extension FeatureLevel {
    /// What it costs beyond one to compare a key of so many bytes. Entries of earlier levels were applied without it.
    func surcharge(ofKey bytes: Int) -> Int { self >= .successions ? bytes / Keyspace.bytesPerWork : 0 }
}
