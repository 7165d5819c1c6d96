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
        call.decode(body, fields: ["id"]) { call.store.leases.revoke(call, try $0.get("id")) { call.respond(["revision": $0]) } }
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
            let fields = try Fields(json, ["name", "lease", "value"])
            return try Wire.LockRequest(fields.get("name"), lease: fields.get("lease"), value: fields.find("value") ?? .data(Bytes()))
        } then: { request in
            call.store.locks.acquire(call, request) { status in
                if !call.web.writer.hasBegun { call.web.beginEvents() }
                let data: JSONObject = [
                    "held": status.isHeld, "key": status.key, "token": status.token, "revision": status.revision,
                    "cluster_id": call.clusterID, "blocking_key": status.blockingKey, "obstacle": status.obstacle,
                ]
                var event = JSONStream(data.json, prefix: "data: ", suffix: "\n\n")
                call.web.send(text: event.next(upTo: .max))
            }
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

extension Fields {
    func timeToLive(_ name: String) throws -> UInt64 {
        let ttlMs = try get(name, as: UInt64.self)
        guard Lease.timesToLive.contains(ttlMs) else { throw fail(name, "1000 to \(Lease.timesToLive.upperBound): 1 second to 365 days") }
        return ttlMs
    }

    /// A set, with a lease or without.
    func set(_ key: Bytes, _ value: Value) throws -> Operation {
        guard !has("lease") || !has("ttl_ms") else { throw fail("'lease' and 'ttl_ms' are mutually exclusive") }
        if has("ttl_ms") { return .setLeased(key: key, value: value, lease: .own(ttlMs: try timeToLive("ttl_ms"))) }
        return .setting(key, to: value, try find("lease", as: UInt64.self).map { .granted(id: $0) })
    }
}
