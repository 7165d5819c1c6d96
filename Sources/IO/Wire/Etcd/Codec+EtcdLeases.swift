public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// Times are in seconds.
    public struct LeaseReport: Equatable, Sendable {
        public var id: UInt64
        /// What is left; -1: there is no such lease.
        public var left: Int64
        public var granted: Int64
        public var keys: [Bytes]

        public init(_ lease: Lease, keys: [Bytes] = []) {
            id = lease.id
            left = lease.ttlMs == 0 ? -1 : Int64(lease.leftMs / 1000)
            granted = Int64(lease.ttlMs / 1000)
            self.keys = keys
        }
    }
}

// etcd's Lease service. Its ids are signed numbers of 64 bits; 0: none.
extension Wire.Codec {
    /// `ttl`: in seconds, whatever the client says.
    public func decodeEtcdGrant(_ span: RawSpan) throws(Wire.DecodeFailure) -> (id: UInt64, ttl: Int64) {
        try unpack(etcdserverpb__lease_grant_request__unpack, "LeaseGrantRequest", span) { (UInt64(bitPattern: $0.id), $0.ttl) }
    }

    public func encodeEtcdGrant(_ lease: Lease, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__lease_grant_response__init)
        message.pointee.header = build(header)
        (message.pointee.id, message.pointee.ttl) = (Int64(bitPattern: lease.id), Int64(lease.ttlMs / 1000))
        return pack(message)
    }

    public func decodeEtcdRevoke(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(etcdserverpb__lease_revoke_request__unpack, "LeaseRevokeRequest", span) { UInt64(bitPattern: $0.id) }
    }

    public func encodeEtcdRevoke(_ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__lease_revoke_response__init)
        message.pointee.header = build(header)
        return pack(message)
    }

    public func decodeEtcdKeepAlive(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(etcdserverpb__lease_keep_alive_request__unpack, "LeaseKeepAliveRequest", span) { UInt64(bitPattern: $0.id) }
    }

    /// The time to live of a lease that is gone is 0.
    public func encodeEtcdKeepAlive(_ lease: Lease, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__lease_keep_alive_response__init)
        message.pointee.header = build(header)
        (message.pointee.id, message.pointee.ttl) = (Int64(bitPattern: lease.id), Int64(lease.ttlMs / 1000))
        return pack(message)
    }

    public func decodeEtcdTimeToLive(_ span: RawSpan) throws(Wire.DecodeFailure) -> (id: UInt64, wantsKeys: Bool) {
        try unpack(etcdserverpb__lease_time_to_live_request__unpack, "LeaseTimeToLiveRequest", span) {
            (UInt64(bitPattern: $0.id), $0.keys != 0)
        }
    }

    public func encode(_ report: Wire.Etcd.LeaseReport, _ header: Wire.Etcd.Header) -> Bytes {
        withExtendedLifetime(report) {
            let message = arena.make(etcdserverpb__lease_time_to_live_response__init)
            message.pointee.header = build(header)
            message.pointee.id = Int64(bitPattern: report.id)
            (message.pointee.ttl, message.pointee.grantedttl) = (report.left, report.granted)
            (message.pointee.n_keys, message.pointee.keys) = build(report.keys.map { ProtobufCBinaryData(borrowing: $0) })
            return pack(message)
        }
    }

    public func decodeEtcdLeases(_ span: RawSpan) throws(Wire.DecodeFailure) {
        try unpack(etcdserverpb__lease_leases_request__unpack, "LeaseLeasesRequest", span) { _ in }
    }

    public func encodeEtcdLeases(_ leases: [Lease], _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__lease_leases_response__init)
        message.pointee.header = build(header)
        (message.pointee.n_leases, message.pointee.leases) = build(
            leases.map { lease in
                let status = arena.make(etcdserverpb__lease_status__init)
                status.pointee.id = Int64(bitPattern: lease.id)
                return status
            })
        return pack(message)
    }
}
