import Base
import CProto
import CProtobufC
import Keyspace

// What clients ask, as a member reads it. Each of these takes the bytes of one message and throws what becomes
// INVALID_ARGUMENT.
extension Wire.Codec {
    public func decodePing(_ span: RawSpan) throws(Wire.DecodeFailure) {
        try unpack(swiftwater__v1__ping_request__unpack, "PingRequest", span) { _ in }
    }

    public func decodeGet(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.ReadRequest {
        try unpack(swiftwater__v1__get_request__unpack, "GetRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.ReadRequest(
                operation: try request.operation, consistency: try read(request.consistency), wantsValue: request.without_value == 0)
        }
    }

    public func decodeStrlen(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.ReadRequest {
        try unpack(swiftwater__v1__strlen_request__unpack, "StrlenRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.ReadRequest(operation: try request.operation, consistency: try read(request.consistency))
        }
    }

    public func decodeKeys(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.ReadRequest {
        try unpack(swiftwater__v1__keys_request__unpack, "KeysRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.ReadRequest(operation: try request.operation, consistency: try read(request.consistency))
        }
    }

    public func decodeSet(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WriteRequest {
        try unpack(swiftwater__v1__set_request__unpack, "SetRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.WriteRequest(command: try request.command, requestID: read(request.request_id))
        }
    }

    public func decodeDelete(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WriteRequest {
        try unpack(swiftwater__v1__delete_request__unpack, "DeleteRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.WriteRequest(
                command: Command.single(try request.operation).encode(), requestID: read(request.request_id))
        }
    }

    public func decodeAppend(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WriteRequest {
        try unpack(swiftwater__v1__append_request__unpack, "AppendRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.WriteRequest(
                command: Command.single(try request.operation).encode(), requestID: read(request.request_id))
        }
    }

    public func decodeIncrement(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WriteRequest {
        try unpack(swiftwater__v1__increment_request__unpack, "IncrementRequest", span) { request throws(Wire.DecodeFailure) in
            Wire.WriteRequest(command: Command.single(try request.operation).encode(), requestID: read(request.request_id))
        }
    }
}

@inline(__always)
func read(
    _ consistency: Swiftwater__V1__Consistency
) throws(Wire.DecodeFailure) -> Wire.Consistency {
    guard let known = Wire.Consistency(rawValue: consistency.rawValue) else {
        throw .unknownValue("Consistency", Int(Int32(bitPattern: consistency.rawValue)))
    }
    return known
}

@inline(__always)
func read(_ requestID: UnsafeMutablePointer<Swiftwater__V1__RequestId>?) -> Wire.RequestID? {
    guard let requestID else { return nil }
    return Wire.RequestID(
        sessionID: requestID.pointee.session_id, sequence: requestID.pointee.sequence,
        lowestAwaited: requestID.pointee.lowest_awaited)
}

extension ProtobufCBinaryData {
    /// As a key: 1 byte to 64 KiB.
    var key: Bytes {
        get throws(Wire.DecodeFailure) {
            try checkKey()
            return owned
        }
    }

    @inline(__always)
    fileprivate func checkKey() throws(Wire.DecodeFailure) {
        guard len > 0 else { throw .emptyKey }
        guard len <= Wire.maxKeySize else { throw .keyTooLong(len) }
    }

    /// As something that a key is compared with.
    func bound(_ field: String) throws(Wire.DecodeFailure) -> Bytes {
        guard len <= Wire.maxKeySize else { throw .tooLong(field, len) }
        return owned
    }
}

// Each request as an operation of the keyspace: alone, or in a transaction.

extension Swiftwater__V1__GetRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) { .get(key: try key.key).at(at_revision) }
    }
}

extension Swiftwater__V1__StrlenRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) { .strlen(key: try key.key).at(at_revision) }
    }
}

extension Swiftwater__V1__KeysRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            .keys(prefix: try prefix.bound("prefix"), startAfter: try start_after.bound("start_after"), limit: limit).at(at_revision)
        }
    }
}

extension Swiftwater__V1__SetRequest {
    /// As it goes into the log. What is set most often, data, is not made a value on the way.
    fileprivate var command: Bytes {
        get throws(Wire.DecodeFailure) {
            guard let value, value.pointee.kind_case == SWIFTWATER__V1__VALUE__KIND_DATA, lease == 0, ttl_ms == 0, !isPut else {
                return Command.single(try operation).encode()
            }
            try key.checkKey()
            return Command.encodeSet(key: key.buffer.bytes, data: value.pointee.data.buffer.bytes)
        }
    }

    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            let key = try key.key
            if may_create == 0, isPut { return .put(try put(key)) }
            guard let value else { throw .missing("value") }
            guard may_create != 0 else { return .setting(key, to: try value.pointee.value, try keyLease) }
            guard keep_lease != 0, keep_value | with_previous == 0 else {
                throw .inconsistent("may_create needs keep_lease, and cannot be combined with keep_value or with_previous")
            }
            return .setLeased(key: key, value: try value.pointee.value, lease: .kept(ifMissing: try keyLease))
        }
    }

    private var keyLease: KeyLease? {
        get throws(Wire.DecodeFailure) {
            guard lease == 0 || ttl_ms == 0 else { throw .inconsistent("lease and ttl_ms are mutually exclusive") }
            if lease != 0 { return .granted(id: lease) }
            return ttl_ms == 0 ? nil : .own(ttlMs: try ttl_ms.timeToLive)
        }
    }

    private var isPut: Bool { keep_value | keep_lease | with_previous | may_create != 0 }

    private func put(_ key: Bytes) throws(Wire.DecodeFailure) -> KeyPut {
        guard ttl_ms == 0 else { throw .inconsistent("ttl_ms cannot be combined with keep_value, keep_lease or with_previous") }
        guard lease == 0 || keep_lease == 0 else { throw .inconsistent("lease and keep_lease are mutually exclusive") }
        guard (value == nil) == (keep_value != 0) else { throw .inconsistent("value and keep_value are mutually exclusive") }
        return KeyPut(key, try value?.pointee.value, lease: keep_lease != 0 ? nil : lease, wantsBefore: with_previous != 0)
    }
}

extension Swiftwater__V1__DeleteRangeRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            let keys: KeyRange
            switch keys_case {
            case SWIFTWATER__V1__DELETE_RANGE_REQUEST__KEYS_KEY: keys = .key(try key.key)
            case SWIFTWATER__V1__DELETE_RANGE_REQUEST__KEYS_PREFIX: keys = .prefix(try prefix.bound("prefix"))
            case SWIFTWATER__V1__DELETE_RANGE_REQUEST__KEYS_SPAN: keys = try span.pointee.range
            default: throw .missing("key, prefix or span")
            }
            return .deleteRange(keys, wantsBefore: with_previous != 0)
        }
    }
}

extension Swiftwater__V1__DeleteRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) { .delete(key: try key.key) }
    }
}

extension Swiftwater__V1__AppendRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            let key = try key.key
            switch addition_case {
            case SWIFTWATER__V1__APPEND_REQUEST__ADDITION_SUFFIX:
                return .append(key: key, suffix: suffix.owned)
            case SWIFTWATER__V1__APPEND_REQUEST__ADDITION_ITEM:
                let item = item.owned
                guard item.isValidUTF8 else { throw .notUTF8("item") }
                return .appendItem(key: key, item: item)
            default:
                throw .missing("suffix or item")
            }
        }
    }
}

extension Swiftwater__V1__IncrementRequest {
    fileprivate var operation: Operation {
        get throws(Wire.DecodeFailure) {
            let least = lower_bound_case == SWIFTWATER__V1__INCREMENT_REQUEST__LOWER_BOUND_MIN ? min : .min
            let greatest = upper_bound_case == SWIFTWATER__V1__INCREMENT_REQUEST__UPPER_BOUND_MAX ? max : .max
            guard least <= greatest else { throw .inconsistent("min is greater than max") }
            let ttlMs = ttl_ms == 0 ? nil : try ttl_ms.timeToLive
            return .increment(KeyIncrement(try key.key, by: by, ttlMs: ttlMs, within: least...greatest))
        }
    }
}

extension Swiftwater__V1__Value {
    var value: Value {
        get throws(Wire.DecodeFailure) {
            switch kind_case {
            case SWIFTWATER__V1__VALUE__KIND_DATA:
                return .data(data.owned)
            case SWIFTWATER__V1__VALUE__KIND_LIST:
                do { return .list(try ItemList(parsing: list.owned)) } catch {
                    switch error {
                    case .notUTF8(let item): throw .notUTF8("item \(item + 1) of the list")
                    case .malformed, .unknownField, .lengthTooLong: throw .malformed("StringList")
                    }
                }
            default:
                throw .missing("data or list in value")
            }
        }
    }
}

extension Swiftwater__V1__Operation {
    /// An operation of a transaction.
    var operation: Operation {
        get throws(Wire.DecodeFailure) {
            switch request_case {
            case SWIFTWATER__V1__OPERATION__REQUEST_PING:
                return .ping
            case SWIFTWATER__V1__OPERATION__REQUEST_GET:
                try refuseLocal(get.pointee.consistency)
                guard get.pointee.without_value == 0 else { throw .misplaced("without_value") }
                return try get.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_STRLEN:
                try refuseLocal(strlen.pointee.consistency)
                return try strlen.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_KEYS:
                try refuseLocal(keys.pointee.consistency)
                return try keys.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_SET:
                guard set.pointee.request_id == nil else { throw .misplaced("request_id") }
                return try set.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_DELETE:
                guard delete_.pointee.request_id == nil else { throw .misplaced("request_id") }
                return try delete_.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_APPEND:
                guard append.pointee.request_id == nil else { throw .misplaced("request_id") }
                return try append.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_INCREMENT:
                guard increment.pointee.request_id == nil else { throw .misplaced("request_id") }
                return try increment.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_TRANSACT:
                guard transact.pointee.request_id == nil else { throw .misplaced("request_id") }
                return .transact(try transact.pointee.transaction)
            case SWIFTWATER__V1__OPERATION__REQUEST_RANGE:
                try refuseLocal(range.pointee.consistency)
                return .range(try range.pointee.request.query)
            case SWIFTWATER__V1__OPERATION__REQUEST_DELETE_RANGE:
                return try delete_range.pointee.operation
            case SWIFTWATER__V1__OPERATION__REQUEST_PUT_JOB: return try put_job.pointee.request.step
            case SWIFTWATER__V1__OPERATION__REQUEST_FINISH_JOBS: return try finish_jobs.pointee.request.step
            case SWIFTWATER__V1__OPERATION__REQUEST_CANCEL_JOB: return try cancel_job.pointee.request.step
            default:
                throw .missing("request")
            }
        }
    }

    private func refuseLocal(_ consistency: Swiftwater__V1__Consistency) throws(Wire.DecodeFailure) {
        guard try read(consistency) != .local else { throw .misplaced("consistency LOCAL") }
    }
}
