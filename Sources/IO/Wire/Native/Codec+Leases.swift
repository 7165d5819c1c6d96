public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    /// TimeToLive: what is left of a lease, and perhaps its keys.
    public struct LeaseQuery: Equatable, Sendable {
        public var id: UInt64
        public var wantsKeys: Bool
        /// Only keys that stand behind this one.
        public var after: Bytes

        public init(id: UInt64, wantsKeys: Bool = false, after: Bytes = Bytes()) {
            self.id = id
            self.wantsKeys = wantsKeys
            self.after = after
        }
    }

    public struct LeaseReport: Equatable, Sendable {
        public var lease: Lease
        public var keys: [Bytes]
        /// There are more keys.
        public var hasMore: Bool

        public init(_ lease: Lease, keys: [Bytes] = [], hasMore: Bool = false) {
            self.lease = lease
            self.keys = keys
            self.hasMore = hasMore
        }
    }

    public struct LeaseListRequest: Equatable, Sendable {
        public var after: UInt64
        /// 0: as many as one answer can hold.
        public var limit: UInt64

        public init(after: UInt64 = 0, limit: UInt64 = 0) {
            self.after = after
            self.limit = limit
        }
    }
}

// What clients ask.
extension Wire.Codec {
    public func encodeGrant(_ lease: Lease) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_grant_request__init)
        (message.pointee.id, message.pointee.ttl_ms) = (lease.id, lease.ttlMs)
        return pack(message)
    }

    public func decodeGrant(_ span: RawSpan) throws(Wire.DecodeFailure) -> Lease {
        try unpack(swiftwater__v1__lease_grant_request__unpack, "LeaseGrantRequest", span) { request throws(Wire.DecodeFailure) in
            Lease(id: request.id, ttlMs: try request.ttl_ms.timeToLive)
        }
    }

    public func encodeKeepAlive(_ id: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_keep_alive_request__init)
        message.pointee.id = id
        return pack(message)
    }

    public func decodeKeepAlive(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__lease_keep_alive_request__unpack, "LeaseKeepAliveRequest", span) { $0.id }
    }

    public func encodeRevoke(_ id: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_revoke_request__init)
        message.pointee.id = id
        return pack(message)
    }

    public func decodeRevoke(_ span: RawSpan) throws(Wire.DecodeFailure) -> (id: UInt64, abandoned: Wire.RequestID?) {
        try unpack(swiftwater__v1__lease_revoke_request__unpack, "LeaseRevokeRequest", span) { ($0.id, read($0.abandoned)) }
    }

    public func decodeExpiry(_ span: RawSpan) throws(Wire.DecodeFailure) -> (key: Bytes, renews: Bool) {
        try unpack(swiftwater__v1__expiry_request__unpack, "ExpiryRequest", span) { request throws(Wire.DecodeFailure) in
            (try request.key.key, request.renew != 0)
        }
    }

    public func encode(_ query: Wire.LeaseQuery) -> Bytes {
        withExtendedLifetime(query) {
            let message = arena.make(swiftwater__v1__lease_time_to_live_request__init)
            message.pointee.id = query.id
            message.pointee.with_keys = query.wantsKeys ? 1 : 0
            message.pointee.start_after = ProtobufCBinaryData(borrowing: query.after)
            return pack(message)
        }
    }

    public func decodeLeaseQuery(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.LeaseQuery {
        try unpack(swiftwater__v1__lease_time_to_live_request__unpack, "LeaseTimeToLiveRequest", span) {
            request throws(Wire.DecodeFailure) in
            Wire.LeaseQuery(id: request.id, wantsKeys: request.with_keys != 0, after: try request.start_after.bound("start_after"))
        }
    }

    public func encode(_ request: Wire.LeaseListRequest) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_list_request__init)
        (message.pointee.start_after, message.pointee.limit) = (request.after, request.limit)
        return pack(message)
    }

    public func decodeLeaseList(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.LeaseListRequest {
        try unpack(swiftwater__v1__lease_list_request__unpack, "LeaseListRequest", span) {
            Wire.LeaseListRequest(after: $0.start_after, limit: $0.limit)
        }
    }
}

// What a member answers.
extension Wire.Codec {
    public func encodeGrantResponse(_ lease: Lease) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_grant_response__init)
        (message.pointee.id, message.pointee.ttl_ms) = (lease.id, lease.ttlMs)
        return pack(message)
    }

    public func decodeGrantResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Lease {
        try unpack(swiftwater__v1__lease_grant_response__unpack, "LeaseGrantResponse", span) {
            Lease(id: $0.id, ttlMs: $0.ttl_ms, leftMs: $0.ttl_ms)
        }
    }

    public func encodeKeepAliveResponse(_ lease: Lease) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_keep_alive_response__init)
        (message.pointee.id, message.pointee.ttl_ms) = (lease.id, lease.ttlMs)
        return pack(message)
    }

    public func decodeKeepAliveResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Lease {
        try unpack(swiftwater__v1__lease_keep_alive_response__unpack, "LeaseKeepAliveResponse", span) {
            Lease(id: $0.id, ttlMs: $0.ttl_ms, leftMs: $0.ttl_ms)
        }
    }

    public func encodeRevokeResponse(revision: UInt64) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_revoke_response__init)
        message.pointee.revision = revision
        return pack(message)
    }

    public func decodeRevokeResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(swiftwater__v1__lease_revoke_response__unpack, "LeaseRevokeResponse", span) { $0.revision }
    }

    /// Nil: the key is missing.
    public func encodeExpiryResponse(_ lease: Lease?) -> Bytes {
        let message = arena.make(swiftwater__v1__expiry_response__init)
        message.pointee.exists = lease == nil ? 0 : 1
        message.pointee.lease = lease?.id ?? 0
        message.pointee.ttl_ms = lease?.ttlMs ?? 0
        message.pointee.left_ms = lease?.leftMs ?? 0
        return pack(message)
    }

    public func encode(_ report: Wire.LeaseReport) -> Bytes {
        withExtendedLifetime(report) {
            let message = arena.make(swiftwater__v1__lease_time_to_live_response__init)
            message.pointee.id = report.lease.id
            message.pointee.ttl_ms = report.lease.ttlMs
            message.pointee.left_ms = report.lease.leftMs
            (message.pointee.n_keys, message.pointee.keys) = build(report.keys.map { ProtobufCBinaryData(borrowing: $0) })
            message.pointee.more = report.hasMore ? 1 : 0
            return pack(message)
        }
    }

    public func decodeLeaseReport(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.LeaseReport {
        try unpack(swiftwater__v1__lease_time_to_live_response__unpack, "LeaseTimeToLiveResponse", span) { response in
            Wire.LeaseReport(
                Lease(id: response.id, ttlMs: response.ttl_ms, leftMs: response.left_ms),
                keys: (0..<response.n_keys).map { response.keys[$0].owned }, hasMore: response.more != 0)
        }
    }

    public func encodeLeases(_ leases: [Lease], hasMore: Bool) -> Bytes {
        let message = arena.make(swiftwater__v1__lease_list_response__init)
        (message.pointee.n_leases, message.pointee.leases) = build(leases.map { build($0) })
        message.pointee.more = hasMore ? 1 : 0
        return pack(message)
    }

    func build(_ lease: Lease) -> UnsafeMutablePointer<Swiftwater__V1__LeaseInfo>? {
        let info = arena.make(swiftwater__v1__lease_info__init)
        (info.pointee.id, info.pointee.ttl_ms) = (lease.id, lease.ttlMs)
        return info
    }

    public func decodeLeases(_ span: RawSpan) throws(Wire.DecodeFailure) -> (leases: [Lease], hasMore: Bool) {
        try unpack(swiftwater__v1__lease_list_response__unpack, "LeaseListResponse", span) { response in
            let leases = (0..<response.n_leases).map { place in
                let info = response.leases[place]!.pointee
                return Lease(id: info.id, ttlMs: info.ttl_ms)
            }
            return (leases, response.more != 0)
        }
    }

    /// For the request log.
    func build(_ change: LeaseChange) -> UnsafeMutablePointer<Swiftwater__V1__LoggedLeases> {
        let message = arena.make(swiftwater__v1__logged_leases__init)
        let ids: [UInt64]
        switch change {
        case .grant(let id, let ttlMs):
            ids = [id]
            message.pointee.ttl_ms = ttlMs
        case .revoke(let id):
            ids = [id]
            message.pointee.type = SWIFTWATER__V1__LOGGED_LEASES__TYPE__REVOKE
        case .end(let all):
            ids = all
            message.pointee.type = SWIFTWATER__V1__LOGGED_LEASES__TYPE__END
        }
        (message.pointee.n_ids, message.pointee.ids) = build(ids)
        return message
    }
}

extension Swiftwater__V1__LoggedLeases {
    var change: LeaseChange {
        get throws(Wire.DecodeFailure) {
            let all = (0..<n_ids).map { ids[$0] }
            switch type {
            case SWIFTWATER__V1__LOGGED_LEASES__TYPE__END: return .end(all)
            case SWIFTWATER__V1__LOGGED_LEASES__TYPE__GRANT:
                guard let id = all.first else { throw .missing("ids") }
                return .grant(id: id, ttlMs: ttl_ms)
            case SWIFTWATER__V1__LOGGED_LEASES__TYPE__REVOKE:
                guard let id = all.first else { throw .missing("ids") }
                return .revoke(id: id)
            default: throw .unknownValue("Type", Int(Int32(bitPattern: type.rawValue)))
            }
        }
    }
}

extension UInt64 {
    /// As a time to live.
    var timeToLive: UInt64 {
        get throws(Wire.DecodeFailure) {
            guard Lease.timesToLive.contains(self) else { throw .noTimeToLive(self) }
            return self
        }
    }
}
