import Base
import CProto
import CProtobufC
import Consensus

// Snapshots, piece by piece.
extension Wire.Codec {
    /// The header bears the chunk's term.
    public func encode(_ chunk: SnapshotChunk, _ header: Header) -> Bytes {
        let request = make(swiftwater__v1__install_snapshot_request__init, header)
        request.pointee.last_index = chunk.index.rawValue
        request.pointee.last_term = chunk.indexTerm.rawValue
        request.pointee.offset = UInt64(chunk.offset)
        request.pointee.data = ProtobufCBinaryData(borrowing: chunk.data)
        request.pointee.done = chunk.isLast ? 1 : 0
        return withExtendedLifetime(chunk.data) { pack(request) }
    }

    public func decodeSnapshotChunk(_ span: RawSpan) throws(Wire.DecodeFailure) -> (header: Header, chunk: SnapshotChunk) {
        try unpack(swiftwater__v1__install_snapshot_request__unpack, "InstallSnapshotRequest", span) {
            request throws(Wire.DecodeFailure) in
            guard request.data.len <= SnapshotChunk.maxBytes else {
                throw .inconsistent("a chunk of \(request.data.len) bytes: at most \(SnapshotChunk.maxBytes) are allowed")
            }
            guard let offset = Int(exactly: request.offset) else { throw .inconsistent("the snapshot size is out of range") }
            let chunk = SnapshotChunk(
                call: 0, term: request.header.term, index: Index(request.last_index), indexTerm: Term(request.last_term), offset: offset,
                data: request.data.owned, isLast: request.done != 0)
            return (request.header, chunk)
        }
    }

    public func encode(_ reply: SnapshotReply, _ header: Header) -> Bytes {
        let response = make(swiftwater__v1__install_snapshot_response__init, header)
        response.pointee.window = UInt64(reply.window)
        switch reply.result {
        case .next(let offset):
            response.pointee.status = SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_NEXT
            response.pointee.stored = UInt64(offset)
        case .wait:
            response.pointee.status = SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_WAIT
        case .installed:
            response.pointee.status = SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_INSTALLED
        case .refused(let reason):
            response.pointee.status = SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_REFUSED
            response.pointee.reason = arena.copy(reason)
        }
        return pack(response)
    }

    /// A status that we do not know, from a newer member, is a refusal.
    public func decodeSnapshotAnswer(_ span: RawSpan) throws(Wire.DecodeFailure) -> SnapshotReply {
        try unpack(swiftwater__v1__install_snapshot_response__unpack, "InstallSnapshotResponse", span) {
            response throws(Wire.DecodeFailure) in
            let result: SnapshotReply.Result =
                switch response.status {
                // An offset that no snapshot has is judged like any other behind its end.
                case SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_NEXT: .next(offset: Int(exactly: response.stored) ?? .max)
                case SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_WAIT: .wait
                case SWIFTWATER__V1__INSTALL_STATUS__INSTALL_STATUS_INSTALLED: .installed
                default: .refused(try response.reason.text("reason", most: .max))
                }
            return SnapshotReply(call: 0, result: result, window: Int(clamping: response.window))
        }
    }
}
