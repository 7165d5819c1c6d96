import FoundationEssentials
import Keyspace
import Replica
import Server

/// How much the store remembers of its past: `/v1/kv/compact` and `/v1/cluster/set-history`.
enum HistoryAPI {
    static func compact(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let revision = try await decode(JSONCompaction.self, from: body).revision
        await member.withVisit { $0.note(compactionTo: revision) }
        return try await ask(.compact(to: revision), member, limits)
    }

    static func set(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let change = try await decode(JSONHistoryChange.self, from: body).change
        if let refusal = change.refusal { throw refusal }
        await member.withVisit { $0.note(change) }
        return try await ask(.setHistory(change), member, limits)
    }

    private static func ask(_ request: LocalRequest, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let answer = await member.submit(request, within: limits.patience)
        let outcome = try answer.applied().get()
        guard case .compacted(let compacted) = outcome.result else { throw Failure.otherRequest }
        return .json(200, ["revision": outcome.revision, "compacted": compacted])
    }

    private struct JSONCompaction: Decodable {
        var revision: UInt64
        init(from decoder: any Decoder) throws { revision = try Fields(decoder, ["revision"]).get("revision") }
    }

    private struct JSONHistoryChange: Decodable {
        var change: HistoryChange
        init(from decoder: any Decoder) throws {
            let fields = try Fields(decoder, ["age_ms", "bytes"])
            change = HistoryChange(ageMs: try fields.find("age_ms"), bytes: try fields.find("bytes"))
        }
    }
}
