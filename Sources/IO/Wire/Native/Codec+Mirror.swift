public import Base
import CProto
import CProtobufC
public import Keyspace

// The Mirror service.
extension Wire.Codec {
    public func encode(_ batch: MirrorBatch) -> Bytes {
        withExtendedLifetime(batch) {
            let message = arena.make(swiftwater__v1__follow_request__init)
            (message.pointee.after_revision, message.pointee.end_revision) = (batch.after, batch.end)
            message.pointee.begin = batch.begins ? 1 : 0
            (message.pointee.n_changes, message.pointee.changes) = build(batch.changes.map { build($0) })
            (message.pointee.n_leases, message.pointee.leases) = build(batch.leases.map { build($0) })
            (message.pointee.n_hold_leases, message.pointee.hold_leases) = build(batch.held)
            (message.pointee.n_release_leases, message.pointee.release_leases) = build(batch.released)
            message.pointee.revoked_lease = batch.revoked
            if let users = batch.users?.encode() { message.pointee.users = copy(users) }
            (message.pointee.n_deletions, message.pointee.deletions) = build(batch.deletions.map { build($0) })
            return pack(message)
        }
    }

    private func build(_ deletion: MirrorBatch.Deletion) -> UnsafeMutablePointer<Swiftwater__V1__BulkDeletion>? {
        let message = arena.make(swiftwater__v1__bulk_deletion__init)
        message.pointee.position = UInt32(deletion.position)
        (message.pointee.start, message.pointee.end) = (copy(deletion.start), copy(deletion.end))
        return message
    }

    /// Whether it can be applied is judged where it is proposed.
    public func decodeMirrorBatch(_ span: RawSpan) throws(Wire.DecodeFailure) -> MirrorBatch {
        try unpack(swiftwater__v1__follow_request__unpack, "FollowRequest", span) { request throws(Wire.DecodeFailure) in
            var batch = MirrorBatch(after: request.after_revision, end: request.end_revision, begins: request.begin != 0)
            batch.changes.reserveCapacity(request.n_changes)
            for place in 0..<request.n_changes { batch.changes.append(try request.changes[place]!.pointee.change) }
            batch.leases = (0..<request.n_leases).map { place in
                let info = request.leases[place]!.pointee
                return Lease(id: info.id, ttlMs: info.ttl_ms)
            }
            batch.held = (0..<request.n_hold_leases).map { request.hold_leases[$0] }
            batch.released = (0..<request.n_release_leases).map { request.release_leases[$0] }
            batch.deletions = (0..<request.n_deletions).map { place in
                let deletion = request.deletions[place]!.pointee
                return MirrorBatch.Deletion(position: Int(deletion.position), start: deletion.start.owned, end: deletion.end.owned)
            }
            batch.revoked = request.revoked_lease
            if request.users.len > 0 {
                guard let users = try? AuthTable(decoding: request.users.owned) else { throw .malformed("table of users") }
                batch.users = users
            }
            return batch
        }
    }

    public func encodeFollowResponse(revision: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__follow_response__init)
        message.pointee.revision = revision
        return pack(message)
    }

    public func decodeFollowResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__follow_response__unpack, "FollowResponse", span) { $0.revision }
    }
}
