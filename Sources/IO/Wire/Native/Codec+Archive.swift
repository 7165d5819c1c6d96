import Base
import CProto
import CProtobufC

// The archive's status, and revisions by time.
extension Wire.Codec {
    func build(archive status: Wire.ArchiveStatus) -> UnsafeMutablePointer<Swiftwater__V1__ArchiveStatus> {
        let message = arena.make(swiftwater__v1__archive_status__init)
        message.pointee.url = arena.copy(status.url)
        message.pointee.timeline = arena.copy(status.timeline)
        message.pointee.problem = arena.copy(status.problem)
        message.pointee.restore_obstacle = arena.copy(status.restoreObstacle)
        (message.pointee.revision, message.pointee.lag_ms, message.pointee.gaps) = (status.revision, status.lagMs, status.gaps)
        (message.pointee.forks, message.pointee.interval_ms) = (status.forks, status.intervalMs)
        return message
    }

    public func encodeRevisionAtRequest(timeMs: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__revision_at_request__init)
        message.pointee.time_ms = timeMs
        return pack(message)
    }

    public func decodeRevisionAtRequest(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__revision_at_request__unpack, "RevisionAtRequest", span) { $0.time_ms }
    }

    public func encodeRevisionAtResponse(revision: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__revision_at_response__init)
        message.pointee.revision = revision
        return pack(message)
    }

    public func decodeRevisionAtResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__revision_at_response__unpack, "RevisionAtResponse", span) { $0.revision }
    }
}

extension Swiftwater__V1__ArchiveStatus {
    var status: Wire.ArchiveStatus {
        get throws(Wire.DecodeFailure) {
            var status = Wire.ArchiveStatus()
            status.url = try url.text("archive.url", most: .max)
            status.timeline = try timeline.text("archive.timeline")
            status.problem = try problem.text("archive.problem", most: .max)
            status.restoreObstacle = try restore_obstacle.text("archive.restore_obstacle", most: .max)
            (status.revision, status.lagMs, status.gaps) = (revision, lag_ms, gaps)
            (status.forks, status.intervalMs) = (forks, interval_ms)
            return status
        }
    }
}
