public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    public struct LockRequest: Equatable, Sendable {
        public var name: Bytes
        public var lease: UInt64
        public var value: Value
        /// Not 0: the key is in the queue already.
        public var token: UInt64

        public init(_ name: Bytes, lease: UInt64, value: Value, token: UInt64 = 0) {
            self.name = name
            self.lease = lease
            self.value = value
            self.token = token
        }
    }

    public struct ContendRequest: Equatable, Sendable {
        public var lock: LockRequest
        public var ttlMs: UInt64
        public var requestID: RequestID

        public init(_ lock: LockRequest, ttlMs: UInt64, requestID: RequestID) {
            self.lock = lock
            self.ttlMs = ttlMs
            self.requestID = requestID
        }
    }

    /// One message of the stream that answers `Lease.Lock`.
    public struct LockStatus: Equatable, Sendable {
        public var isHeld = false
        public var key: Bytes
        public var token: UInt64
        public var revision: UInt64
        public var cluster: ClusterID
        /// An earlier key that is no contender for the lock, and what to tell people about it.
        public var blockingKey: Bytes?
        public var obstacle: String?

        public init(key: Bytes, token: UInt64, revision: UInt64, cluster: ClusterID) {
            self.key = key
            self.token = token
            self.revision = revision
            self.cluster = cluster
        }
    }
}

extension Wire.Codec {
    public func encode(_ request: Wire.LockRequest) -> Bytes {
        withExtendedLifetime(request) {
            let message = arena.make(swiftwater__v1__lock_request__init)
            message.pointee.name = ProtobufCBinaryData(borrowing: request.name)
            message.pointee.lease = request.lease
            message.pointee.value = build(request.value)
            message.pointee.token = request.token
            return pack(message)
        }
    }

    public func decodeLock(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.LockRequest {
        try unpack(swiftwater__v1__lock_request__unpack, "LockRequest", span) { request throws(Wire.DecodeFailure) in
            let value = try request.value?.pointee.value ?? .data(Bytes())
            return Wire.LockRequest(request.name.owned, lease: request.lease, value: value, token: request.token)
        }
    }

    public func decodeContend(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.ContendRequest {
        try unpack(swiftwater__v1__contend_request__unpack, "ContendRequest", span) { request throws(Wire.DecodeFailure) in
            guard let requestID = read(request.request_id) else { throw .missing("request_id") }
            let lock = Wire.LockRequest(request.name.owned, lease: request.lease, value: try request.value?.pointee.value ?? .data(Bytes()))
            return Wire.ContendRequest(lock, ttlMs: try request.ttl_ms.timeToLive, requestID: requestID)
        }
    }

    public func encode(_ status: Wire.LockStatus) -> Bytes {
        withExtendedLifetime(status) {
            let message = arena.make(swiftwater__v1__lock_response__init)
            message.pointee.held = status.isHeld ? 1 : 0
            message.pointee.key = ProtobufCBinaryData(borrowing: status.key)
            message.pointee.token = status.token
            message.pointee.revision = status.revision
            message.pointee.cluster_id = status.cluster.rawValue
            if let key = status.blockingKey { message.pointee.blocking_key = ProtobufCBinaryData(borrowing: key) }
            if let obstacle = status.obstacle { message.pointee.obstacle = arena.copy(obstacle) }
            return pack(message)
        }
    }

    public func decodeLockResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.LockStatus {
        try unpack(swiftwater__v1__lock_response__unpack, "LockResponse", span) { response in
            var status = Wire.LockStatus(
                key: response.key.owned, token: response.token, revision: response.revision, cluster: ClusterID(response.cluster_id))
            status.isHeld = response.held != 0
            if response.blocking_key.len > 0 {
                status.blockingKey = response.blocking_key.owned
                status.obstacle = response.obstacle.owned.utf8String
            }
            return status
        }
    }
}
