public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// What etcd refuses before it looks at the store. Its clients compare the texts.
    public enum Objection: String, Sendable {
        case emptyKey = "etcdserver: key is not provided"
        case noOperation = "etcdserver: key not found"
        case valueProvided = "etcdserver: value is provided"
        case leaseProvided = "etcdserver: lease is provided"
        case tooManyOperations = "etcdserver: too many operations in txn request"
        case duplicateKey = "etcdserver: duplicate key given in txn request"
        case invalidSortOption = "etcdserver: invalid sort option"
        case noPermission = "etcdserver: permission not given"
        case requestTooLarge = "etcdserver: request is too large"
    }

    /// etcd's `--max-request-bytes` and `--max-txn-ops`, with its defaults.
    public struct Limits: Sendable {
        public var requestBytes = 3 << 19
        /// Operations of each branch, and comparisons; those of nested transactions count with their parent's.
        public var operations = 128

        public init() {}

        /// Comparisons and operations of all branches together.
        public var steps: Int { max(Wire.maxOperations, 3 * operations) }
    }

    /// What etcd puts around a request in its log, and counts towards the limit.
    fileprivate static let envelopeBytes = 18

    public struct RangeRequest: Equatable, Sendable {
        public var query: RangeQuery
        /// Any member may answer from what it has.
        public var isSerializable: Bool
    }

    public struct TransactionRequest: Equatable, Sendable {
        public var transaction: Transaction
        /// It only reads, and any member may answer from what it has.
        public var isSerializable: Bool
    }
}

// What etcd's clients ask of its KV service. Errors come in the order in which etcd looks.
extension Wire.Codec {
    public func decodeEtcdRange(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.RangeRequest {
        try unpack(etcdserverpb__range_request__unpack, "RangeRequest", span) { request throws(Wire.DecodeFailure) in
            Wire.Etcd.RangeRequest(query: try request.query, isSerializable: request.serializable != 0)
        }
    }

    /// As it goes into the log.
    public func decodeEtcdPut(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bytes {
        try unpack(etcdserverpb__put_request__unpack, "PutRequest", span) { request throws(Wire.DecodeFailure) in
            try request.check()
            try checkSize(span)
            // What is put most often is not made a value on the way.
            guard request.isPlain else { return Command.single(request.operation).encode() }
            return Command.encodeSet(key: request.key.buffer.bytes, data: request.value.buffer.bytes)
        }
    }

    /// As it goes into the log.
    public func decodeEtcdDeleteRange(_ span: RawSpan) throws(Wire.DecodeFailure) -> Command {
        try unpack(etcdserverpb__delete_range_request__unpack, "DeleteRangeRequest", span) { request throws(Wire.DecodeFailure) in
            let operation = try request.operation
            try checkSize(span)
            return .single(operation)
        }
    }

    public func decodeEtcdTransaction(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.TransactionRequest {
        try Nesting.checkEtcd(span)
        return try unpack(etcdserverpb__txn_request__unpack, "TxnRequest", span) { request throws(Wire.DecodeFailure) in
            let transaction = try request.transaction(atMost: etcdLimits.operations)
            for branch in [transaction.operations, transaction.otherwise] where branch.count > 1 || branch.first?.isTransaction == true {
                guard transaction.stepCount <= etcdLimits.steps else { throw .etcd(.tooManyOperations) }
                _ = try checkOverlaps(branch)
            }
            if !transaction.isReadOnly { try checkSize(span) }
            return Wire.Etcd.TransactionRequest(transaction: transaction, isSerializable: request.isSerializable)
        }
    }

    /// The revision up to which the past is to be forgotten.
    public func decodeEtcdCompaction(_ span: RawSpan) throws(Wire.DecodeFailure) -> Int64 {
        try unpack(etcdserverpb__compaction_request__unpack, "CompactionRequest", span) { $0.revision }
    }

    private func checkSize(_ span: RawSpan) throws(Wire.DecodeFailure) {
        guard span.byteCount + Wire.Etcd.envelopeBytes <= etcdLimits.requestBytes else { throw .etcd(.requestTooLarge) }
    }
}

/// What one branch of a transaction puts and deletes. A key may be put once, and not be deleted too; only of two transactions that stand
/// in it may the later one delete what the earlier one puts. To the last key on (`range_end` zero) etcd sees no overlap.
private func checkOverlaps(
    _ operations: [Operation]
) throws(Wire.DecodeFailure) -> (puts: Set<Bytes>, deletes: [KeyRange]) {
    var puts: Set<Bytes> = []
    var deletes = operations.compactMap { if case .deleteRange(let keys, _) = $0 { keys } else { nil } }
    func add(_ keys: some Collection<Bytes>, besides others: Set<Bytes> = []) throws(Wire.DecodeFailure) {
        for key in keys { guard puts.insert(key).inserted || others.contains(key) else { throw .etcd(.duplicateKey) } }
        guard !deletes.isEmpty, !keys.isEmpty else { return }
        let sorted = keys.sorted()
        guard !deletes.contains(where: { !$0.isOpen && $0.containsAny(of: sorted) }) else { throw .etcd(.duplicateKey) }
    }
    for case .transact(let inner) in operations {
        let first = try checkOverlaps(inner.operations)
        let second = try checkOverlaps(inner.otherwise)
        try add(first.puts)
        // Only one of the two branches is done.
        try add(second.puts, besides: first.puts)
        deletes += first.deletes + second.deletes
    }
    try add(operations.compactMap(\.keyPut))
    return (puts, deletes)
}

extension Operation {
    fileprivate var keyPut: Bytes? {
        switch self {
        case .set(let key, _): key
        case .put(let put): put.key
        default: nil
        }
    }

    fileprivate var isTransaction: Bool { if case .transact = self { true } else { false } }
}

extension KeyRange {
    fileprivate func containsAny(of sorted: [Bytes]) -> Bool {
        let start = only ?? bounds.start
        let first = sorted.partitionPoint { $0 >= start }
        return first < sorted.count && contains(sorted[first])
    }

    fileprivate var isOpen: Bool { if case .span(_, nil) = self { true } else { false } }
}

extension ProtobufCBinaryData {
    fileprivate func checkEtcdKey() throws(Wire.DecodeFailure) {
        guard len > 0 else { throw .etcd(.emptyKey) }
    }
}

extension Etcdserverpb__RangeRequest {
    fileprivate var query: RangeQuery {
        get throws(Wire.DecodeFailure) {
            try key.checkEtcdKey()
            let known = UInt8(exactly: sort_target.rawValue).flatMap(RangeQuery.Order.Target.init(rawValue:))
            guard let target = known, sort_order.rawValue <= 2 else { throw .etcd(.invalidSortOption) }
            var query = RangeQuery(
                KeyRange(etcd: key.owned, end: range_end.owned), at: revision.orZero, limit: limit.orZero,
                count_only != 0 ? .count : keys_only != 0 ? .keysAlone : .values)
            query.created = .init(etcd: min_create_revision, max_create_revision)
            query.modified = .init(etcd: min_mod_revision, max_mod_revision)
            let isFiltered = min_create_revision | max_create_revision | min_mod_revision | max_mod_revision != 0
            switch sort_order {
            case ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND: query.order = .init(by: target, isDescending: true)
            case _ where target == .key: break
            case ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND: query.order = .init(by: target)
            default: query.order = .init(by: target, isAfterLimit: !isFiltered)
            }
            return query
        }
    }
}

extension RangeQuery.Revisions {
    /// 0 on either side: no bound.
    fileprivate init(etcd first: Int64, _ last: Int64) { self.init(from: first.orZero, through: last == 0 ? .max : last.orZero) }
}

extension Int64 {
    fileprivate var orZero: UInt64 { UInt64(Swift.max(self, 0)) }
}

extension Etcdserverpb__PutRequest {
    fileprivate func check() throws(Wire.DecodeFailure) {
        try key.checkEtcdKey()
        guard ignore_value == 0 || value.len == 0 else { throw .etcd(.valueProvided) }
        guard ignore_lease == 0 || lease == 0 else { throw .etcd(.leaseProvided) }
    }

    fileprivate var isPlain: Bool { lease == 0 && prev_kv | ignore_value | ignore_lease == 0 }

    fileprivate var operation: Operation {
        .put(
            KeyPut(
                key.owned, ignore_value != 0 ? nil : .data(value.owned), lease: ignore_lease != 0 ? nil : UInt64(bitPattern: lease),
                wantsBefore: prev_kv != 0))
    }
}

extension Etcdserverpb__DeleteRangeRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            try key.checkEtcdKey()
            return .deleteRange(KeyRange(etcd: key.owned, end: range_end.owned), wantsBefore: prev_kv != 0)
        }
    }
}

extension Etcdserverpb__TxnRequest {
    /// `most`: what transactions around this one have left of `Wire.Etcd.Limits.operations`.
    fileprivate func transaction(atMost most: Int) throws(Wire.DecodeFailure) -> Transaction {
        let count = max(n_compare, n_success, n_failure)
        guard count <= most else { throw .etcd(.tooManyOperations) }
        var transaction = Transaction([])
        for place in 0..<n_compare {
            if let condition = try compare[place]!.pointee.condition { transaction.conditions.append(condition) }
        }
        for place in 0..<n_success { transaction.operations.append(try success[place]!.pointee.operation(atMost: most - count)) }
        for place in 0..<n_failure { transaction.otherwise.append(try failure[place]!.pointee.operation(atMost: most - count)) }
        return transaction
    }

    /// Whether it does nothing but read what may be old.
    fileprivate var isSerializable: Bool {
        n_success + n_failure > 0 && (0..<n_success).allSatisfy { success[$0]!.pointee.isSerializable }
            && (0..<n_failure).allSatisfy { failure[$0]!.pointee.isSerializable }
    }
}

extension Etcdserverpb__RequestOp {
    fileprivate func operation(atMost most: Int) throws(Wire.DecodeFailure) -> Operation {
        switch request_case {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            var query = try request_range.pointee.query
            // Here, and only here, etcd takes a negative revision for one that is compacted.
            if request_range.pointee.revision < 0 { query.revision = 1 }
            return .range(query)
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            let put = request_put.pointee
            try put.check()
            return put.isPlain ? .set(key: put.key.owned, value: .data(put.value.owned)) : put.operation
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE: return try request_delete_range.pointee.operation
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN: return .transact(try request_txn.pointee.transaction(atMost: most))
        default: throw .etcd(.noOperation)
        }
    }

    fileprivate var isSerializable: Bool {
        request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE && request_range.pointee.serializable != 0
    }
}

extension Etcdserverpb__Compare {
    /// Nil: it always holds.
    fileprivate var condition: Condition? {
        get throws(Wire.DecodeFailure) {
            try key.checkEtcdKey()
            // Numbers that we do not know: the relation holds, and the target equals what it is compared with.
            guard let relation = UInt8(exactly: result.rawValue).flatMap(Condition.Relation.init(rawValue:)) else { return nil }
            let keys = KeyRange(etcd: key.owned, end: range_end.owned)
            let isGiven = target_union_case.rawValue == target.rawValue &+ 4
            switch target {
            case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE:
                return Condition(keys, relation, .value(.data(isGiven ? value.owned : Bytes())))
            case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE where relation == .equal || relation == .notEqual:
                return Condition(keys, relation, .lease(isGiven ? UInt64(bitPattern: lease) : 0))
            case _ where target.rawValue > 4: return relation == .equal ? nil : .never
            default: break
            }
            // The numbers of the union share their place.
            let number = isGiven ? version : 0
            guard number >= 0 else { return relation == .greater || relation == .notEqual ? nil : .never }
            let wanted: Condition.Target =
                switch target {
                case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION: .version(UInt64(number))
                case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE: .created(UInt64(number))
                case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD: .modified(UInt64(number))
                default: .lease(UInt64(number))
                }
            return Condition(keys, relation, wanted)
        }
    }
}

extension Condition {
    fileprivate static let never = Condition(.key([0]), .less, .version(0))
}
