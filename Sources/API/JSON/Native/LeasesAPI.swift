import Base
import Keyspace
import Server
import Wire

/// `POST /v1/lease/…`: the Lease service in JSON.
enum LeasesAPI {
    static func grant(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: ["id", "ttl_ms"]) { fields in
            let (id, ttlMs): (UInt64, UInt64) = (try fields.find("id") ?? 0, try fields.timeToLive("ttl_ms"))
            call.store.leases.grant(call, id: id, ttlMs: ttlMs) { lease, _ in call.respond(lease.fields) }
        }
    }

    static func keepAlive(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: ["id"]) { call.store.leases.keepAlive(call, try $0.get("id")) { lease, _ in call.respond(lease.fields) } }
    }

    static func revoke(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, ["id", "abandoned"])
            return (try fields.get("id"), try fields.requestID("abandoned"))
        } then: { (id: UInt64, abandoned: Wire.RequestID?) in
            call.store.locks.withdraw(call, lease: id, abandoned: abandoned) { call.respond(["revision": $0]) }
        }
    }

    static func expiry(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, ["key", "renew"])
            return (try fields.key(), try fields.find("renew") ?? false)
        } then: { (key: Bytes, renews: Bool) in
            call.store.leases.expiry(call, of: key, renews: renews) { found in
                let lease = found ?? Lease(id: 0)
                call.respond(["exists": found != nil, "lease": lease.id, "ttl_ms": lease.ttlMs, "left_ms": lease.leftMs])
            }
        }
    }

    static func timeToLive(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, ["id", "with_keys", "start_after"])
            return try Wire.LeaseQuery(
                id: fields.get("id"), wantsKeys: fields.find("with_keys") ?? false, after: fields.find("start_after") ?? Bytes())
        } then: { query in
            call.store.leases.report(call, query) { report in
                var fields = report.lease.fields + ["left_ms": report.lease.leftMs]
                if query.wantsKeys, report.lease.ttlMs > 0 { fields += ["keys": report.keys, "more": report.hasMore] }
                call.respond(fields, holding: OperationResult.keys(report.keys).heldBytes)
            }
        }
    }

    /// Answers with server-sent events.
    static func lock(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            try Fields(json, ["name", "lease", "value", "token"]).lock()
        } then: { request in
            call.store.locks.acquire(call, request) { status in
                if !call.web.writer.hasBegun { call.web.beginEvents() }
                var event = JSONStream(status.fields.json, prefix: "data: ", suffix: "\n\n")
                call.web.send(text: event.next(upTo: .max))
            }
        }
    }

    static func contend(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, ["name", "lease", "value", "ttl_ms", "request_id"])
            guard let requestID = try fields.requestID() else { throw fields.fail("'request_id' is required") }
            return Wire.ContendRequest(try fields.lock(), ttlMs: try fields.timeToLive("ttl_ms"), requestID: requestID)
        } then: { request in
            call.store.locks.contend(call, request) { call.respond($0.fields) }
        }
    }

    static func list(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: ["start_after", "limit"]) { fields in
            let request = Wire.LeaseListRequest(after: try fields.find("start_after") ?? 0, limit: try fields.find("limit") ?? 0)
            call.store.leases.list(call, request) { leases, hasMore in
                let page: JSONObject = ["leases": JSONOutput.each(leases) { $0.fields }, "more": hasMore]
                call.respond(page, holding: leases.count * MemoryLayout<Lease>.stride)
            }
        }
    }
}

extension Lease {
    fileprivate var fields: JSONObject { ["id": id, "ttl_ms": ttlMs] }
}

extension Wire.LockStatus {
    fileprivate var fields: JSONObject {
        [
            "held": isHeld, "key": key, "token": token, "revision": revision, "cluster_id": JSONIdentity(cluster.rawValue),
            "blocking_key": blockingKey, "obstacle": obstacle,
        ]
    }
}

extension Fields {
    fileprivate func lock() throws -> Wire.LockRequest {
        try Wire.LockRequest(get("name"), lease: get("lease"), value: find("value") ?? .data(Bytes()), token: find("token") ?? 0)
    }

    func timeToLive(_ name: String) throws -> UInt64 {
        let ttlMs = try get(name, as: UInt64.self)
        guard Lease.timesToLive.contains(ttlMs) else { throw fail(name, "1000 to \(Lease.timesToLive.upperBound): 1 second to 365 days") }
        return ttlMs
    }

    /// A set, with a lease or without.
    func set(_ key: Bytes, _ value: Value) throws -> Operation {
        guard !has("lease") || !has("ttl_ms") else { throw fail("'lease' and 'ttl_ms' are mutually exclusive") }
        let lease: KeyLease? =
            has("ttl_ms") ? .own(ttlMs: try timeToLive("ttl_ms")) : try find("lease", as: UInt64.self).map { .granted(id: $0) }
        switch (try find("keep_lease") ?? false, try find("may_create") ?? false) {
        case (false, false): return .setting(key, to: value, lease)
        case (true, true): return .setLeased(key: key, value: value, lease: .kept(ifMissing: lease))
        case (true, false) where lease == nil: return .put(KeyPut(key, value, lease: nil))
        case (true, false): throw fail("'keep_lease' needs 'may_create' to be combined with 'lease' or 'ttl_ms'")
        case (false, true): throw fail("'may_create' needs 'keep_lease'")
        }
    }
}
