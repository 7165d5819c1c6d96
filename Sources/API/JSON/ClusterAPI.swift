import Base
import Consensus
import FoundationEssentials
import Keyspace
import Replica
import Server
import Wire

/// `/v1/cluster/…`: the Cluster service in JSON, of the member that is asked.
enum ClusterAPI {
    static func log(_ query: Substring, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let query = try Query(query, allowed: ["from_index", "limit"])
        let (first, limit) = (try query.number("from_index") ?? 0, try query.number("limit") ?? 100)
        guard (1...limits.pageEntries).contains(limit) else {
            throw BadRequest("'limit' must be from 1 to \(limits.pageEntries)")
        }
        // One answer has one disk read's worth.
        let read = try await member.submit(.log(from: Index(first), maxBytes: limits.entryBytes), within: limits.patience).log.get()
        let entries = read.entries.prefix(Int(limit))
        // A command may be a list of empty strings, which take two bytes each.
        let weight = entries.reduce(0) { $0 + WorkThreads.objectWeight + $1.data.count * WorkThreads.stringWeight / 2 }
        return await .json(
            weight: weight, ["entries": entries.map { JSONLogEntry(Wire.LogRecord($0, isCommitted: $0.index <= read.commitIndex)) }])
    }

    static func openSession(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        _ = try await decode(JSONNothing.self, from: body)
        return .json(200, ["session_id": JSONIdentity(try await member.openSession(within: limits.patience).session.get())])
    }

    static func finalizeUpgrade(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        _ = try await decode(JSONNothing.self, from: body)
        _ = try await member.submit(.finalizeUpgrade, within: limits.patience).applied().get()
        return .json(200, [String: Int]())
    }

    static func transfer(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let request = try await decode(JSONChange.self, from: body).request
        let status = await member.report().status
        guard !request.isLearner, !request.isForced else { throw BadRequest("there is no field 'learner' or 'force' here") }
        guard status.role == .leader else { return await change("NOT_LEADER", member) }
        let target = try await member.transferTarget(request)
        guard target != status.memberID else { return await change("OK", member) }
        switch (await member.submit(.transferLeadership(to: target), within: limits.patience)).transfer {
        case .success: return await change("OK", member)
        case .failure(let failure) where failure.code == .deadlineExceeded: return await change("TIMEOUT", member)
        case .failure(let failure): throw failure
        }
    }

    /// The leader answers OK when the change is committed, TIMEOUT when it goes on.
    static func addServer(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let request = try await decode(JSONChange.self, from: body).request
        guard !request.name.isEmpty else { throw BadRequest("the body lacks 'name'") }
        guard HostPort(request.address) != nil else { throw BadRequest("'address' must be HOST:PORT") }
        guard !request.isForced else { throw BadRequest("there is no field 'force' here") }
        return try await changeMembers(Wire.Path.clusterAddServer, Wire.Codec().encode(request), member, limits)
    }

    static func removeServer(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let request = try await decode(JSONChange.self, from: body).request
        guard !request.name.isEmpty else { throw BadRequest("the body lacks 'name'") }
        guard !request.isLearner else { throw BadRequest("there is no field 'learner' here") }
        return try await changeMembers(Wire.Path.clusterRemoveServer, Wire.Codec().encode(removal: request), member, limits)
    }

    private static func changeMembers(
        _ path: String, _ request: Bytes, _ member: Member, _ limits: GatewayLimits
    ) async throws -> Reply {
        let answer = try await OwnService.call(path, request, member, limits)
        let codec = Wire.Codec()
        let changed = try OwnService.read(answer, codec.decodeChangeResponse)
        return .json(
            200,
            Changed(
                status: changed.status.name, leader_hint: changed.leaderHint, message: changed.message,
                members: changed.configuration?.configuration.members.map { JSONMember(member: $0) } ?? []))
    }

    private static func change(_ status: String, _ member: Member) async -> Reply {
        let now = await member.report().status
        return .json(
            200, Changed(status: status, leader_hint: now.leaderAddress, members: now.members.map { JSONMember(member: $0) }))
    }

    private struct Changed: Encodable {
        var status: String
        var leader_hint: String
        /// For people; empty when all is well.
        var message = ""
        var members: [JSONMember]
    }

    private struct JSONChange: Decodable {
        var request: Wire.ChangeRequest
        init(from decoder: any Decoder) throws {
            let fields = try Fields(decoder, ["name", "address", "learner", "force"])
            request = Wire.ChangeRequest(
                name: try fields.find("name") ?? "", address: try fields.find("address") ?? "",
                isLearner: try fields.find("learner") ?? false, isForced: try fields.find("force") ?? false)
        }
    }
}

/// An object without members.
struct JSONNothing: Decodable {
    init(from decoder: any Decoder) throws { _ = try Fields(decoder) }
}

extension Wire.ChangeStatus {
    fileprivate var name: String {
        switch self {
        case .ok: "OK"
        case .notLeader: "NOT_LEADER"
        case .timeout: "TIMEOUT"
        case .unspecified: "UNSPECIFIED"
        }
    }
}
