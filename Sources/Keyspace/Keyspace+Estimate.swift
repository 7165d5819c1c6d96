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

    /// The most bytes that an answer takes for the values that a command returns by their keys, in the store as it is.
    public borrowing func bytesReturned(by command: Command) -> Int {
        switch command {
        case .single(let operation): contents.bytesReturned(by: operation)
        case .transaction(let transaction): contents.bytesReturned(by: .transact(transaction))
        }
    }
}

extension Command {
    /// The worst that a short write can cost, whatever the store holds when it is applied: from 0 to `mostRisk`, in copies of one large
    /// value. `inSession`: every member copies the answer, to remember it.
    public func risk(inSession: Bool) -> Int {
        switch self {
        case .single(.deleteRange(.span, _)): Self.mostRisk
        case .single(.transact(let transaction)), .transaction(let transaction): min(transaction.risk(inSession), Self.mostRisk)
        // A value is deleted once, and an append alone copies it rarely.
        case .single: 0
        }
    }

    /// Some 15 ms: the ceilings of a command allow little more.
    public static let mostRisk = 10
}

extension Transaction {
    fileprivate func risk(_ inSession: Bool) -> Int {
        conditions.contains { $0.keys.only == nil } ? Command.mostRisk : sum { $0.risk(inSession) }
    }
}

extension Operation {
    fileprivate func risk(_ inSession: Bool) -> Int {
        switch self {
        case .transact(let inner): inner.risk(inSession)
        case .past(_, let inner): max(1, inner.risk(inSession))
        case .keys, .deleteRange(.span, _): Command.mostRisk
        case .range(let query) where query.keys.only == nil: Command.mostRisk
        case .range(let query) where query.revision > 0: 1
        // A transaction that fails after an append has copied the value in vain, and may do so again.
        case .append, .appendItem: 1
        default: inSession && keyReturned != nil ? 1 : 0
        }
    }

    /// The one key whose present value it returns.
    fileprivate var keyReturned: Bytes? {
        switch self {
        case .get(let key), .delete(let key): key
        case .put(let put): put.wantsBefore ? put.key : nil
        case .range(let query): query.content == .values ? query.keys.only : nil
        case .deleteRange(let keys, let wantsBefore): wantsBefore ? keys.only : nil
        case .ping, .set, .setLeased, .strlen, .append, .appendItem, .keys, .past, .transact: nil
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
        let keys = before - left
        switch step {
        case .range(let query) where query.order != nil && query.limit != 1: left = before - keys * Self.sortOrDeleteWeight
        case .deleteRange(.span, _): left = before - max(keys, Self.leastDeleted) * Self.sortOrDeleteWeight
        default: break
        }
    }

    private static let sortOrDeleteWeight = 25
    /// Entries that are not applied yet may fill the range.
    private static let leastDeleted = 1_000

    fileprivate func bytesReturned(by operation: Operation) -> Int {
        if case .transact(let inner) = operation { return inner.sum { bytesReturned(by: $0) } }
        return operation.keyReturned.flatMap { map.record(for: $0) }?.value.mostAnswerBytes ?? 0
    }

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
