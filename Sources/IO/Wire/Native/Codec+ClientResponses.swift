import Base
import CProto
import CProtobufC
import Keyspace

// What a member answered, as a client reads it. A response that cannot be read is thrown as a `DecodeFailure`: the
// write it answers has been applied nevertheless.
extension Wire.Codec {
    /// The response to `encodeRequest(operation)`: what came of it, and the revision (0 for what only reads; a Get's
    /// stands in its result).
    public func decodeResponse(
        to operation: Operation, _ span: RawSpan
    ) throws(Wire.DecodeFailure) -> Outcome {
        switch operation {
        case .ping:
            try unpack(swiftwater__v1__ping_response__unpack, "PingResponse", span) {
                response throws(Wire.DecodeFailure) in
                Outcome(revision: 0, result: .single(try response.result))
            }
        case .get:
            try unpack(swiftwater__v1__get_response__unpack, "GetResponse", span) {
                response throws(Wire.DecodeFailure) in
                Outcome(revision: 0, result: .single(try response.result))
            }
        case .set, .setLeased:
            try unpack(swiftwater__v1__set_response__unpack, "SetResponse", span) { response in
                Outcome(revision: response.revision, result: .single(.set))
            }
        case .put:
            try unpack(swiftwater__v1__set_response__unpack, "SetResponse", span) { response throws(Wire.DecodeFailure) in
                Outcome(revision: response.revision, result: .single(.put(before: try response.previous?.pointee.entry)))
            }
        case .range:
            try unpack(swiftwater__v1__range_response__unpack, "RangeResponse", span) { response throws(Wire.DecodeFailure) in
                Outcome(revision: response.revision, result: .single(try response.result))
            }
        case .strlen:
            try unpack(swiftwater__v1__strlen_response__unpack, "StrlenResponse", span) { response in
                Outcome(revision: 0, result: .single(.length(response.length)))
            }
        case .delete:
            try unpack(swiftwater__v1__delete_response__unpack, "DeleteResponse", span) {
                response throws(Wire.DecodeFailure) in
                Outcome(revision: response.revision, result: .single(try response.result))
            }
        case .append, .appendItem:
            try unpack(swiftwater__v1__append_response__unpack, "AppendResponse", span) { response in
                Outcome(revision: response.revision, result: .single(.appended(length: response.length)))
            }
        case .increment:
            try unpack(swiftwater__v1__increment_response__unpack, "IncrementResponse", span) { response in
                Outcome(revision: response.revision, result: .single(.incremented(response.value)))
            }
        case .queue(let operation):
            try decodeResponse(toQueue: operation.action, span)
        case .keys:
            try decodeKeys(span)
        case .transact, .deleteRange:
            try decodeTransactResponse(span)
        case .past(_, let operation):
            try decodeResponse(to: operation, span)
        }
    }

    private func decodeKeys(_ span: RawSpan) throws(Wire.DecodeFailure) -> Outcome {
        let (keys, revision) = try decodeKeysResponse(span)
        return Outcome(revision: revision, result: .single(.keys(keys)))
    }

    private func decodeTransactResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Outcome {
        try Nesting.check(span, "TransactResponse")
        return try unpack(swiftwater__v1__transact_response__unpack, "TransactResponse", span) {
            response throws(Wire.DecodeFailure) in
            Outcome(revision: response.revision, result: .single(try response.result))
        }
    }

    /// What stands beside the answer to a LOCAL read; nil when there is nothing.
    public func decodeHeader(
        ofResponseTo operation: Operation, _ span: RawSpan
    ) throws(Wire.DecodeFailure) -> Wire.ResponseHeader? {
        switch operation {
        case .get:
            try unpack(swiftwater__v1__get_response__unpack, "GetResponse", span) { $0.header?.pointee.value }
        case .strlen:
            try unpack(swiftwater__v1__strlen_response__unpack, "StrlenResponse", span) { $0.header?.pointee.value }
        case .keys:
            try unpack(swiftwater__v1__keys_response__unpack, "KeysResponse", span) { $0.header?.pointee.value }
        case .past(_, let operation):
            try decodeHeader(ofResponseTo: operation, span)
        default:
            nil
        }
    }

    /// One message of the stream that answers Keys. `revision`: of the store that has these keys; only the first message tells.
    public func decodeKeysResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> (keys: [Bytes], revision: UInt64) {
        try unpack(swiftwater__v1__keys_response__unpack, "KeysResponse", span) { response in (response.list, response.revision) }
    }
}

extension Swiftwater__V1__ResponseHeader {
    fileprivate var value: Wire.ResponseHeader {
        Wire.ResponseHeader(
            appliedIndex: Index(applied_index),
            leaderHeardMs: contact_case == SWIFTWATER__V1__RESPONSE_HEADER__CONTACT_LEADER_HEARD_MS ? leader_heard_ms : nil)
    }
}

extension Swiftwater__V1__PingResponse {
    fileprivate var result: OperationResult {
        get throws(Wire.DecodeFailure) {
            guard message.owned == "PONG" else { throw .inconsistent("the answer to Ping is not PONG") }
            return .pong
        }
    }
}

extension Swiftwater__V1__GetResponse {
    fileprivate var result: OperationResult {
        get throws(Wire.DecodeFailure) {
            .value(try value?.pointee.value, revision: revision, created: created, version: version, lease: lease)
        }
    }
}

extension Swiftwater__V1__DeleteResponse {
    fileprivate var result: OperationResult {
        get throws(Wire.DecodeFailure) { .deleted(previous: try previous?.pointee.value) }
    }
}

extension Swiftwater__V1__RangeResponse {
    fileprivate var result: OperationResult {
        get throws(Wire.DecodeFailure) {
            .range(KeyPage(try readEntries(entries, n_entries), count: count, hasMore: more != 0))
        }
    }
}

extension Swiftwater__V1__DeleteRangeResponse {
    fileprivate var result: OperationResult {
        get throws(Wire.DecodeFailure) { .rangeDeleted(KeyPage(try readEntries(previous, n_previous), count: deleted)) }
    }
}

private func readEntries(
    _ list: UnsafeMutablePointer<UnsafeMutablePointer<Swiftwater__V1__KeyValue>?>?, _ count: Int
) throws(Wire.DecodeFailure) -> [KeyEntry] {
    var entries: [KeyEntry] = []
    entries.reserveCapacity(count)
    for place in 0..<count { entries.append(try list![place]!.pointee.entry) }
    return entries
}

extension Swiftwater__V1__KeysResponse {
    fileprivate var list: [Bytes] { (0..<n_keys).map { keys[$0].owned } }
}

extension Swiftwater__V1__OperationResult {
    var result: OperationResult {
        get throws(Wire.DecodeFailure) {
            switch response_case {
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_PING: try ping.pointee.result
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_GET: try get.pointee.result
            // One that tells nothing of before is as good as a set's.
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_SET:
                try set.pointee.previous.map { (before) throws(Wire.DecodeFailure) in .put(before: try before.pointee.entry) } ?? .set
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_STRLEN: .length(strlen.pointee.length)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_DELETE: try delete_.pointee.result
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_APPEND: .appended(length: append.pointee.length)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_INCREMENT: .incremented(increment.pointee.value)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_KEYS: .keys(keys.pointee.list)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_TRANSACT: try transact.pointee.result
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_RANGE: try range.pointee.result
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_DELETE_RANGE: try delete_range.pointee.result
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_PUT_JOB: .queue(put_job.pointee.result)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_FINISH_JOBS: .queue(finish_jobs.pointee.result)
            case SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_CANCEL_JOB: .queue(cancel_job.pointee.result)
            default: throw .missing("response")
            }
        }
    }
}
