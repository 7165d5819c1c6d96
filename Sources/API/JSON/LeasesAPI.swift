import Base
import FoundationEssentials
import Keyspace
import Replica
import Server
import Wire

/// `POST /v1/lease/…`: the Lease service in JSON.
enum LeasesAPI {
    static func grant(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let lease = try await decode(JSONGrant.self, from: body).lease
        return .json(200, JSONLease(try await ask(.grantLease(lease.id, ttlMs: lease.ttlMs), member, limits).lease(), tellsLeft: false))
    }

    static func keepAlive(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let id = try await decode(JSONLeaseID.self, from: body).id
        return .json(200, JSONLease(try await ask(.lease(.keepAlive(id)), member, limits).lease(), tellsLeft: false))
    }

    static func revoke(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let id = try await decode(JSONLeaseID.self, from: body).id
        return .json(200, ["revision": try await member.submit(.revokeLease(id), within: limits.deletionPatience).applied().get().revision])
    }

    static func timeToLive(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let query = try await decode(JSONLeaseQuery.self, from: body)
        var answer = JSONLease(try await ask(.lease(.timeToLive(query.id)), member, limits).lease(), tellsLeft: true)
        if query.wantsKeys, answer.lease.ttlMs > 0 {
            let report = try await frozen(for: .readLease(answer.lease.id), member, limits).report(answer.lease, after: query.after)
            (answer.keys, answer.more) = (report.keys.map(JSONBytes.init), report.hasMore)
        }
        return await .json(weight: answer.keys?.reduce(0) { $0 + WorkThreads.stringWeight + $1.bytes.count } ?? 0, answer)
    }

    static func list(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let request = try await decode(JSONLeaseList.self, from: body).request
        let (leases, hasMore) = try await frozen(for: .signedIn, member, limits).leases(request)
        return await .json(
            weight: leases.count * WorkThreads.objectWeight,
            JSONLeases(leases: leases.map { JSONLease($0, tellsLeft: false) }, more: hasMore))
    }

    private static func ask(_ body: LocalRequest, _ member: Member, _ limits: GatewayLimits) async throws(Failure) -> Outcome {
        try await member.submit(body, within: limits.patience).applied().get()
    }

    private static func frozen(for right: Right, _ member: Member, _ limits: GatewayLimits) async throws(Failure) -> FrozenKeyspace {
        try (await member.submit(.freeze(.linearizable, for: right), within: limits.patience)).frozen.get()
    }
}

private struct JSONGrant: Decodable {
    var lease: Lease

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["id", "ttl_ms"])
        lease = Lease(id: try fields.find("id") ?? 0, ttlMs: try fields.timeToLive("ttl_ms"))
    }
}

private struct JSONLeaseID: Decodable {
    var id: UInt64

    init(from decoder: any Decoder) throws { id = try Fields(decoder, ["id"]).get("id") }
}

private struct JSONLeaseQuery: Decodable {
    var id: UInt64
    var wantsKeys: Bool
    var after: Bytes

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["id", "with_keys", "start_after"])
        id = try fields.get("id")
        wantsKeys = try fields.find("with_keys") ?? false
        after = try fields.find("start_after", as: JSONBytes.self)?.bytes ?? Bytes()
    }
}

private struct JSONLeaseList: Decodable {
    var request: Wire.LeaseListRequest

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["start_after", "limit"])
        request = Wire.LeaseListRequest(
            after: try fields.find("start_after") ?? 0, limit: try fields.find("limit") ?? 0)
    }
}

private struct JSONLeases: Encodable {
    var leases: [JSONLease]
    var more: Bool
}

private struct JSONLease: Encodable {
    var lease: Lease
    var tellsLeft: Bool
    var keys: [JSONBytes]?
    var more: Bool?

    init(_ lease: Lease, tellsLeft: Bool) {
        self.lease = lease
        self.tellsLeft = tellsLeft
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(lease.id, forKey: "id")
        try container.encode(lease.ttlMs, forKey: "ttl_ms")
        if tellsLeft { try container.encode(lease.leftMs, forKey: "left_ms") }
        try container.encodeIfPresent(keys, forKey: "keys")
        try container.encodeIfPresent(more, forKey: "more")
    }
}

extension Fields {
    func timeToLive(_ name: String) throws -> UInt64 {
        let ttlMs = try get(name, as: UInt64.self)
        guard Lease.timesToLive.contains(ttlMs) else { throw fail(name, "1000 to \(Lease.timesToLive.upperBound): 1 second to 365 days") }
        return ttlMs
    }

    /// A set, with a lease or without.
    func set(_ key: Bytes, _ value: Value) throws -> Operation {
        guard !has("lease") || !has("ttl_ms") else { throw fail("", "a set has either 'lease' or 'ttl_ms'") }
        if has("ttl_ms") { return .setLeased(key: key, value: value, lease: .own(ttlMs: try timeToLive("ttl_ms"))) }
        return .setting(key, to: value, try find("lease", as: UInt64.self).map { .granted(id: $0) })
    }
}
