import Base
import CProto
import CProtobufC
import Keyspace

// What a client asks, as it writes it.
extension Wire.Codec {
    /// The request of the call that asks for this one thing: `path(of:)` says which.
    public func encodeRequest(
        _ operation: Operation, consistency: Wire.Consistency = .linearizable, requestID: Wire.RequestID? = nil
    ) -> Bytes {
        // The requests of a `oneof` share their place: this is the one that is there.
        withExtendedLifetime(operation) { pack(element(operation, consistency, requestID).pointee.get) }
    }

    /// An operation in the arena, which points at the bytes of `operation`: those the caller keeps alive. In a transaction it has
    /// neither a consistency nor a request id of its own. `revision`: see `Operation.past`.
    func element(
        _ operation: Operation, _ consistency: Wire.Consistency = .linearizable, _ requestID: Wire.RequestID? = nil,
        at revision: UInt64 = 0
    ) -> UnsafeMutablePointer<Swiftwater__V1__Operation> {
        let element = arena.make(swiftwater__v1__operation__init)
        switch operation {
        case .ping:
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_PING
            element.pointee.ping = arena.make(swiftwater__v1__ping_request__init)
        case .get(let key):
            let request = arena.make(swiftwater__v1__get_request__init)
            request.pointee.key = ProtobufCBinaryData(borrowing: key)
            request.pointee.at_revision = revision
            request.pointee.consistency = consistency.coded
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_GET
            element.pointee.get = request
        case .set(let key, let value), .setLeased(let key, let value, _):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_SET
            element.pointee.set = setRequest(key, value, requestID)
            guard case .setLeased(_, _, let lease) = operation else { break }
            element.pointee.set.pointee.lease = lease.grantedID ?? 0
            element.pointee.set.pointee.ttl_ms = lease.newTTLMs ?? 0
            element.pointee.set.pointee.keep_lease = lease.isKept ? 1 : 0
            element.pointee.set.pointee.may_create = lease.isKept ? 1 : 0
        case .strlen(let key):
            let request = arena.make(swiftwater__v1__strlen_request__init)
            request.pointee.key = ProtobufCBinaryData(borrowing: key)
            request.pointee.at_revision = revision
            request.pointee.consistency = consistency.coded
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_STRLEN
            element.pointee.strlen = request
        case .delete(let key):
            let request = arena.make(swiftwater__v1__delete_request__init)
            request.pointee.key = ProtobufCBinaryData(borrowing: key)
            request.pointee.request_id = build(requestID)
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_DELETE
            element.pointee.delete_ = request
        case .append(let key, let addition), .appendItem(let key, let addition):
            let isItem = if case .appendItem = operation { true } else { false }
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_APPEND
            element.pointee.append = appendRequest(key, addition, isItem: isItem, requestID)
        case .increment(let increment):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_INCREMENT
            element.pointee.increment = incrementRequest(increment, requestID)
        case .keys(let prefix, let startAfter, let limit):
            let request = arena.make(swiftwater__v1__keys_request__init)
            request.pointee.prefix = ProtobufCBinaryData(borrowing: prefix)
            request.pointee.start_after = ProtobufCBinaryData(borrowing: startAfter)
            request.pointee.limit = limit
            request.pointee.at_revision = revision
            request.pointee.consistency = consistency.coded
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_KEYS
            element.pointee.keys = request
        case .transact(let transaction):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_TRANSACT
            element.pointee.transact = transactRequest(transaction, requestID)
        case .past(let revision, let operation):
            return self.element(operation, consistency, requestID, at: revision)
        case .range(let query):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_RANGE
            element.pointee.range = rangeRequest(query)
        case .deleteRange(let keys, let wantsBefore):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_DELETE_RANGE
            element.pointee.delete_range = deleteRangeRequest(keys, wantsBefore: wantsBefore)
        case .put(let put):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_SET
            element.pointee.set = setRequest(put, requestID)
        case .queue(let operation): return self.element(Wire.QueueRequest(operation, requestID: requestID))
        }
        return element
    }

    private func appendRequest(
        _ key: Bytes, _ addition: Bytes, isItem: Bool, _ requestID: Wire.RequestID?
    ) -> UnsafeMutablePointer<Swiftwater__V1__AppendRequest> {
        let request = arena.make(swiftwater__v1__append_request__init)
        request.pointee.key = ProtobufCBinaryData(borrowing: key)
        request.pointee.request_id = build(requestID)
        if isItem {
            request.pointee.addition_case = SWIFTWATER__V1__APPEND_REQUEST__ADDITION_ITEM
            request.pointee.item = ProtobufCBinaryData(borrowing: addition)
        } else {
            request.pointee.addition_case = SWIFTWATER__V1__APPEND_REQUEST__ADDITION_SUFFIX
            request.pointee.suffix = ProtobufCBinaryData(borrowing: addition)
        }
        return request
    }

    private func incrementRequest(
        _ increment: KeyIncrement, _ requestID: Wire.RequestID?
    ) -> UnsafeMutablePointer<Swiftwater__V1__IncrementRequest> {
        let request = arena.make(swiftwater__v1__increment_request__init)
        request.pointee.key = ProtobufCBinaryData(borrowing: increment.key)
        request.pointee.by = increment.amount
        request.pointee.ttl_ms = increment.ttlMs ?? 0
        request.pointee.request_id = build(requestID)
        if increment.bounds != Int64.min...Int64.max {
            request.pointee.lower_bound_case = SWIFTWATER__V1__INCREMENT_REQUEST__LOWER_BOUND_MIN
            request.pointee.min = increment.bounds.lowerBound
            request.pointee.upper_bound_case = SWIFTWATER__V1__INCREMENT_REQUEST__UPPER_BOUND_MAX
            request.pointee.max = increment.bounds.upperBound
        }
        return request
    }

    private func transactRequest(
        _ transaction: Transaction, _ requestID: Wire.RequestID?
    ) -> UnsafeMutablePointer<Swiftwater__V1__TransactRequest> {
        let request = arena.make(swiftwater__v1__transact_request__init)
        (request.pointee.n_compare, request.pointee.compare) = build(transaction.conditions.map { element($0) })
        (request.pointee.n_operations, request.pointee.operations) = build(transaction.operations.map { element($0) })
        (request.pointee.n_otherwise, request.pointee.otherwise) = build(transaction.otherwise.map { element($0) })
        request.pointee.request_id = build(requestID)
        return request
    }

    private func setRequest(_ put: KeyPut, _ requestID: Wire.RequestID?) -> UnsafeMutablePointer<Swiftwater__V1__SetRequest> {
        let request = setRequest(put.key, put.value, requestID)
        request.pointee.lease = put.lease ?? 0
        request.pointee.keep_value = put.value == nil ? 1 : 0
        request.pointee.keep_lease = put.lease == nil ? 1 : 0
        request.pointee.with_previous = put.wantsBefore ? 1 : 0
        return request
    }

    /// How what was found is sorted and filtered is etcd's alone: it is not told.
    private func rangeRequest(_ query: RangeQuery) -> UnsafeMutablePointer<Swiftwater__V1__RangeRequest> {
        let request = arena.make(swiftwater__v1__range_request__init)
        switch query.keys {
        case .key(let key):
            request.pointee.keys_case = SWIFTWATER__V1__RANGE_REQUEST__KEYS_KEY
            request.pointee.key = ProtobufCBinaryData(borrowing: key)
        case .span(let from, let before):
            request.pointee.keys_case = SWIFTWATER__V1__RANGE_REQUEST__KEYS_SPAN
            request.pointee.span = build(from, before)
        }
        (request.pointee.limit, request.pointee.at_revision) = (query.limit, query.revision)
        request.pointee.keys_only = query.content == .keysAlone ? 1 : 0
        request.pointee.count_only = query.content == .count ? 1 : 0
        return request
    }

    private func deleteRangeRequest(
        _ keys: KeyRange, wantsBefore: Bool
    ) -> UnsafeMutablePointer<Swiftwater__V1__DeleteRangeRequest> {
        let request = arena.make(swiftwater__v1__delete_range_request__init)
        switch keys {
        case .key(let key):
            request.pointee.keys_case = SWIFTWATER__V1__DELETE_RANGE_REQUEST__KEYS_KEY
            request.pointee.key = ProtobufCBinaryData(borrowing: key)
        case .span(let from, let before):
            request.pointee.keys_case = SWIFTWATER__V1__DELETE_RANGE_REQUEST__KEYS_SPAN
            request.pointee.span = build(from, before)
        }
        request.pointee.with_previous = wantsBefore ? 1 : 0
        return request
    }

    private func setRequest(
        _ key: Bytes, _ value: Value?, _ requestID: Wire.RequestID?
    ) -> UnsafeMutablePointer<Swiftwater__V1__SetRequest> {
        let request = arena.make(swiftwater__v1__set_request__init)
        request.pointee.key = ProtobufCBinaryData(borrowing: key)
        request.pointee.value = value.map { build($0) }
        request.pointee.request_id = build(requestID)
        return request
    }

    func build(_ requestID: Wire.RequestID?) -> UnsafeMutablePointer<Swiftwater__V1__RequestId>? {
        guard let requestID else { return nil }
        let message = arena.make(swiftwater__v1__request_id__init)
        message.pointee.session_id = requestID.sessionID
        message.pointee.sequence = requestID.sequence
        message.pointee.lowest_awaited = requestID.lowestAwaited
        return message
    }
}

extension Wire.Consistency {
    var coded: Swiftwater__V1__Consistency { Swiftwater__V1__Consistency(rawValue: rawValue) }
}

extension Wire.Path {
    /// The call that asks for this one thing.
    public static func path(of operation: Operation) -> String {
        switch operation {
        case .ping: kvPing
        case .get: kvGet
        case .set, .setLeased, .put: kvSet
        case .range: kvRange
        case .strlen: kvStrlen
        case .delete: kvDelete
        case .append, .appendItem: kvAppend
        case .increment: kvIncrement
        case .queue(let operation): path(of: operation.action)
        case .keys: kvKeys
        // There is no other call for a `deleteRange`.
        case .transact, .deleteRange: kvTransact
        case .past(_, let operation): path(of: operation)
        }
    }
}
