import Base
import CProto
import CProtobufC
import Keyspace

// What the store remembers of its past: Compact and SetHistory, which are answered alike.
extension Wire.Codec {
    public func encodeCompactRequest(_ revision: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__compact_request__init)
        message.pointee.revision = revision
        return pack(message)
    }

    public func decodeCompactRequest(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__compact_request__unpack, "CompactRequest", span) { $0.revision }
    }

    public func encode(_ change: HistoryChange) -> Bytes {
        let message = arena.make(swiftwater__v1__set_history_request__init)
        if let ageMs = change.ageMs {
            message.pointee.age_case = SWIFTWATER__V1__SET_HISTORY_REQUEST__AGE_AGE_MS
            message.pointee.age_ms = ageMs
        }
        if let bytes = change.bytes {
            message.pointee.size_case = SWIFTWATER__V1__SET_HISTORY_REQUEST__SIZE_BYTES
            message.pointee.bytes = bytes
        }
        return pack(message)
    }

    public func decodeHistoryChange(_ span: RawSpan) throws(Wire.DecodeFailure) -> HistoryChange {
        try unpack(swiftwater__v1__set_history_request__unpack, "SetHistoryRequest", span) { message in
            HistoryChange(
                ageMs: message.age_case == SWIFTWATER__V1__SET_HISTORY_REQUEST__AGE_AGE_MS ? message.age_ms : nil,
                bytes: message.size_case == SWIFTWATER__V1__SET_HISTORY_REQUEST__SIZE_BYTES ? message.bytes : nil)
        }
    }

    public func encodeCompacted(revision: UInt64, compacted: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__compact_response__init)
        message.pointee.revision = revision
        message.pointee.compacted = compacted
        return pack(message)
    }

    public func decodeCompacted(_ span: RawSpan) throws(Wire.DecodeFailure) -> (revision: UInt64, compacted: UInt64) {
        try unpack(swiftwater__v1__compact_response__unpack, "CompactResponse", span) { ($0.revision, $0.compacted) }
    }
}
