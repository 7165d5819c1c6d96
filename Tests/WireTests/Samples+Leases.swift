import Base
import Keyspace
import Wire

extension Random {
    private mutating func timeToLive() -> UInt64 { 1_000 + UInt64(below(1 << 30)) }

    private mutating func lockResponse(_ codec: Wire.Codec) -> Sample {
        var status = Wire.LockStatus(key: key(), token: number(), revision: number(), cluster: ClusterID(number()))
        status.isHeld = bool()
        status.blockingKey = bool() ? key() : nil
        status.obstacle = status.blockingKey == nil ? nil : text()
        let fields: [String: Any] = [
            "held": status.isHeld, "key": json(status.key), "token": json(status.token), "revision": json(status.revision),
            "cluster_id": json(status.cluster.rawValue), "blocking_key": json(status.blockingKey ?? Bytes()),
            "obstacle": status.obstacle ?? "",
        ]
        return Sample("LockResponse", codec.encode(status), fields) { [status] in try decoding($0, codec.decodeLockResponse) == status }
    }

    private mutating func contendOrExpiry(_ codec: Wire.Codec) -> Sample {
        let key = key()
        let lease = Lease(id: number() | 1, ttlMs: timeToLive(), leftMs: number())
        switch below(3) {
        case 0:
            let id = Wire.RequestID(sessionID: 7, sequence: number() | 1)
            let bytes = Bytes(
                message: [
                    .bytes(1, key), .number(2, lease.id), .number(4, lease.ttlMs), .message(8, [.number(1, 7), .number(2, id.sequence)]),
                ])
            let fields = merged(["name": json(key), "lease": json(lease.id), "ttl_ms": json(lease.ttlMs)], json(id))
            let request = Wire.ContendRequest(
                Wire.LockRequest(key, lease: lease.id, value: .data(Bytes())), ttlMs: lease.ttlMs, requestID: id)
            return Sample("ContendRequest", bytes, fields) { try decoding($0, codec.decodeContend) == request }
        case 1:
            return Sample("ExpiryRequest", Bytes(message: [.bytes(1, key), .number(2, 1)]), ["key": json(key), "renew": true]) {
                try decoding($0, codec.decodeExpiry) == (key, true)
            }
        default:
            let fields: [String: Any] = [
                "exists": true, "lease": json(lease.id), "ttl_ms": json(lease.ttlMs), "left_ms": json(lease.leftMs),
            ]
            return Sample("ExpiryResponse", codec.encodeExpiryResponse(lease), fields) {
                (try? ProtoFields(decoding: $0)).map { [1, 2, 3, 4].map($0.number) } == [1, lease.id, lease.ttlMs, lease.leftMs]
            }
        }
    }

    /// A message of the Lease service, either way.
    mutating func leaseMessage(_ codec: Wire.Codec) -> Sample {
        let (id, ttlMs, left) = (number(), timeToLive(), number())
        switch below(14) {
        case 0:
            return Sample("LeaseGrantRequest", codec.encodeGrant(Lease(id: id, ttlMs: ttlMs)), ["id": json(id), "ttl_ms": json(ttlMs)]) {
                try decoding($0, codec.decodeGrant) == Lease(id: id, ttlMs: ttlMs)
            }
        case 1:
            let lease = Lease(id: id, ttlMs: ttlMs, leftMs: ttlMs)
            return Sample("LeaseGrantResponse", codec.encodeGrantResponse(lease), ["id": json(id), "ttl_ms": json(ttlMs)]) {
                try decoding($0, codec.decodeGrantResponse) == lease
            }
        case 2:
            return Sample("LeaseKeepAliveRequest", codec.encodeKeepAlive(id), ["id": json(id)]) {
                try decoding($0, codec.decodeKeepAlive) == id
            }
        case 3:
            let lease = Lease(id: id, ttlMs: ttlMs, leftMs: ttlMs)
            return Sample("LeaseKeepAliveResponse", codec.encodeKeepAliveResponse(lease), ["id": json(id), "ttl_ms": json(ttlMs)]) {
                try decoding($0, codec.decodeKeepAliveResponse) == lease
            }
        case 4:
            return Sample("LeaseRevokeRequest", codec.encodeRevoke(id), ["id": json(id)]) { try decoding($0, codec.decodeRevoke).id == id }
        case 5:
            return Sample("LeaseRevokeResponse", codec.encodeRevokeResponse(revision: left), ["revision": json(left)]) {
                try decoding($0, codec.decodeRevokeResponse) == left
            }
        case 6:
            let query = Wire.LeaseQuery(id: id, wantsKeys: bool(), after: data())
            let fields: [String: Any] = ["id": json(id), "with_keys": query.wantsKeys, "start_after": json(query.after)]
            return Sample("LeaseTimeToLiveRequest", codec.encode(query), fields) { try decoding($0, codec.decodeLeaseQuery) == query }
        case 7:
            let report = Wire.LeaseReport(
                Lease(id: id, ttlMs: ttlMs, leftMs: left), keys: (0..<below(4)).map { _ in key() }, hasMore: bool())
            let fields: [String: Any] = [
                "id": json(id), "ttl_ms": json(ttlMs), "left_ms": json(left), "keys": report.keys.map { json($0) }, "more": report.hasMore,
            ]
            return Sample("LeaseTimeToLiveResponse", codec.encode(report), fields) { try decoding($0, codec.decodeLeaseReport) == report }
        case 8:
            let request = Wire.LeaseListRequest(after: id, limit: left)
            return Sample("LeaseListRequest", codec.encode(request), ["start_after": json(id), "limit": json(left)]) {
                try decoding($0, codec.decodeLeaseList) == request
            }
        case 9:
            let request = Wire.LockRequest(key(), lease: id, value: value(), token: left)
            let fields: [String: Any] = ["name": json(request.name), "lease": json(id), "value": json(request.value), "token": json(left)]
            return Sample("LockRequest", codec.encode(request), fields) { try decoding($0, codec.decodeLock) == request }
        case 10: return lockResponse(codec)
        case 11, 12: return contendOrExpiry(codec)
        default:
            let leases = (0..<below(4)).map { _ in Lease(id: number(), ttlMs: timeToLive()) }
            let hasMore = bool()
            let infos: [[String: Any]] = leases.map { ["id": json($0.id), "ttl_ms": json($0.ttlMs)] }
            return Sample("LeaseListResponse", codec.encodeLeases(leases, hasMore: hasMore), ["leases": infos, "more": hasMore]) {
                let found = try decoding($0, codec.decodeLeases)
                return found.leases == leases && found.hasMore == hasMore
            }
        }
    }

    /// What an entry does to leases, and what the request log calls it.
    mutating func leaseChange() -> (LeaseChange, [String: Any]) {
        switch below(3) {
        case 0:
            let (id, ttlMs) = (number(), timeToLive())
            return (.grant(id: id, ttlMs: ttlMs), ["type": "GRANT", "ids": [json(id)], "ttl_ms": json(ttlMs)])
        case 1:
            let id = number()
            return (.revoke(id: id), ["type": "REVOKE", "ids": [json(id)]])
        default:
            let ids = (0..<below(5)).map { _ in number() }
            return (.end(ids), ["type": "END", "ids": ids.map { json($0) }])
        }
    }
}
