import Base
import CProto
import CProtobufC
import Keyspace

// What a member answers to clients.
extension Wire.Codec {
    /// The response to a call of KV that asks for one thing, by what came of it. `revision` is the outcome's; reads have
    /// their own. For `keys`, all of them in one message: `encodeKeys` makes a part.
    public func encode(_ result: OperationResult, revision: UInt64, header: Wire.ResponseHeader? = nil) -> Bytes {
        // The responses of a `oneof` share their place: this is the one that is there.
        withExtendedLifetime(result) { pack(element(result, revision, header).pointee.get) }
    }

    /// One message of the stream that answers Keys; `revision` and `header` stand in the first.
    public func encodeKeys(_ keys: some Collection<Bytes>, revision: UInt64 = 0, header: Wire.ResponseHeader? = nil) -> Bytes {
        let result = OperationResult.keys(Array(keys))
        return withExtendedLifetime(result) {
            let response: UnsafeMutablePointer<Swiftwater__V1__KeysResponse> = element(result, 0, header).pointee.keys
            response.pointee.revision = revision
            return pack(response)
        }
    }

    private func element(
        _ result: OperationResult, _ revision: UInt64, _ header: Wire.ResponseHeader? = nil
    ) -> UnsafeMutablePointer<Swiftwater__V1__OperationResult> {
        let element = arena.make(swiftwater__v1__operation_result__init)
        switch result {
        case .pong:
            let response = arena.make(swiftwater__v1__ping_response__init)
            response.pointee.message = arena.copy("PONG")
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_PING
            element.pointee.ping = response
        case .value(let value, let changed, let created, let version, let lease):
            let response = arena.make(swiftwater__v1__get_response__init)
            response.pointee.value = value.map { build($0) }
            response.pointee.revision = changed
            response.pointee.created = created
            response.pointee.version = version
            response.pointee.lease = lease
            response.pointee.header = build(header)
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_GET
            element.pointee.get = response
        case .set, .put:
            let response = arena.make(swiftwater__v1__set_response__init)
            if case .put(let before?) = result { response.pointee.previous = build(before) }
            response.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_SET
            element.pointee.set = response
        case .length(let length):
            let response = arena.make(swiftwater__v1__strlen_response__init)
            response.pointee.length = length
            response.pointee.header = build(header)
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_STRLEN
            element.pointee.strlen = response
        case .deleted(let previous):
            let response = arena.make(swiftwater__v1__delete_response__init)
            response.pointee.previous = previous.map { build($0) }
            response.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_DELETE
            element.pointee.delete_ = response
        case .appended(let length):
            let response = arena.make(swiftwater__v1__append_response__init)
            response.pointee.length = length
            response.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_APPEND
            element.pointee.append = response
        case .keys(let keys):
            let response = arena.make(swiftwater__v1__keys_response__init)
            (response.pointee.n_keys, response.pointee.keys) = build(keys.map { ProtobufCBinaryData(borrowing: $0) })
            response.pointee.header = build(header)
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_KEYS
            element.pointee.keys = response
        case .transaction(let results, let succeeded):
            let response = arena.make(swiftwater__v1__transact_response__init)
            (response.pointee.n_results, response.pointee.results) = build(results.map { self.element($0, revision) })
            response.pointee.revision = revision
            response.pointee.succeeded = succeeded ? 1 : 0
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_TRANSACT
            element.pointee.transact = response
        case .range(let page):
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_RANGE
            element.pointee.range = rangeResponse(page)
        case .rangeDeleted(let page):
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_DELETE_RANGE
            element.pointee.delete_range = deleteRangeResponse(page)
        case .incremented(let sum):
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_INCREMENT
            element.pointee.increment = incrementResponse(sum, revision)
        case .queue(let result): return self.element(of: result, revision)
        }
        return element
    }

    private func incrementResponse(_ sum: Int64, _ revision: UInt64) -> UnsafeMutablePointer<Swiftwater__V1__IncrementResponse> {
        let response = arena.make(swiftwater__v1__increment_response__init)
        response.pointee.value = sum
        response.pointee.revision = revision
        return response
    }

    private func rangeResponse(_ page: KeyPage) -> UnsafeMutablePointer<Swiftwater__V1__RangeResponse> {
        let response = arena.make(swiftwater__v1__range_response__init)
        (response.pointee.n_entries, response.pointee.entries) = build(page.entries.map { build($0) })
        response.pointee.count = page.count
        response.pointee.more = page.hasMore ? 1 : 0
        return response
    }

    private func deleteRangeResponse(_ page: KeyPage) -> UnsafeMutablePointer<Swiftwater__V1__DeleteRangeResponse> {
        let response = arena.make(swiftwater__v1__delete_range_response__init)
        response.pointee.deleted = page.count
        (response.pointee.n_previous, response.pointee.previous) = build(page.entries.map { build($0) })
        return response
    }

    func build(_ header: Wire.ResponseHeader?) -> UnsafeMutablePointer<Swiftwater__V1__ResponseHeader>? {
        guard let header else { return nil }
        let message = arena.make(swiftwater__v1__response_header__init)
        message.pointee.applied_index = header.appliedIndex.rawValue
        if let heard = header.leaderHeardMs {
            message.pointee.contact_case = SWIFTWATER__V1__RESPONSE_HEADER__CONTACT_LEADER_HEARD_MS
            message.pointee.leader_heard_ms = heard
        }
        return message
    }

    /// A value in the arena, which points at the bytes of `value`: those the caller keeps alive.
    func build(_ value: Value) -> UnsafeMutablePointer<Swiftwater__V1__Value> {
        let message = arena.make(swiftwater__v1__value__init)
        switch value {
        case .data(let data):
            message.pointee.kind_case = SWIFTWATER__V1__VALUE__KIND_DATA
            message.pointee.data = ProtobufCBinaryData(borrowing: data)
        case .list(let list):
            message.pointee.kind_case = SWIFTWATER__V1__VALUE__KIND_LIST
            message.pointee.list = ProtobufCBinaryData(borrowing: list.packed)
        }
        return message
    }
}
