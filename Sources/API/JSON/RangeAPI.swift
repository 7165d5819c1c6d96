import Base
import FoundationEssentials
import Keyspace
import Replica
import Server
import Wire

/// `POST /v1/kv/range`: keys with all that is known of them, a page at a time, or how many there are.
enum RangeAPI {
    /// Keys that are looked at before others have their turn, when keys of the past are counted.
    private static let slice = 2_000

    static func answer(_ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let asked = try await decode(JSONRange.self, from: body)
        let answer = await member.submitted(.freeze(asked.freshness, for: .read(asked.keys)), within: limits.patience)
        let keyspace = try answer.result.frozen.get()
        if let refusal = keyspace.refusal(at: asked.revision) { throw refusal }
        var page = JSONPage(revision: asked.revision == 0 ? keyspace.revision : asked.revision, age: answer.age)
        if asked.countsOnly {
            var scan = KeyScan(asked.keys, startAfter: asked.after, limit: asked.hasLimit ? asked.limit : 0, at: asked.revision)
            var count = 0
            while !scan.isFinished {
                count += keyspace.count(&scan, maxLooked: slice)
                await Task.yield()
            }
            page.count = count
        } else {
            // One more than asked for shows whether there are more.
            var scan = KeyScan(asked.keys, startAfter: asked.after, limit: asked.limit + 1, at: asked.revision)
            let found = keyspace.entries(&scan, withValues: asked.wantsValues, maxKeys: .max, maxBytes: limits.pageBytes)
            page.entries = found.prefix(Int(asked.limit)).map { JSONEntry(entry: $0, hasValue: asked.wantsValues) }
            page.more = !scan.isFinished || found.count > asked.limit
        }
        let weight = page.entries?.reduce(0) { $0 + WorkThreads.objectWeight + $1.entry.key.count + $1.entry.value.weight }
        return await .json(weight: weight ?? 0, page)
    }
}

private struct JSONRange: Decodable {
    var keys: KeyRange
    var after: Bytes
    var limit: UInt64
    /// Keys are counted without one unless it is given.
    var hasLimit: Bool
    var wantsValues: Bool
    var countsOnly: Bool
    var revision: UInt64
    var freshness: Freshness

    init(from decoder: any Decoder) throws {
        let fields = try Fields(
            decoder, ["prefix", "span", "start_after", "limit", "keys_only", "count_only", "at_revision", "consistency"])
        guard !fields.has("prefix") || !fields.has("span") else { throw fields.fail("", "either 'prefix' or 'span'") }
        keys = fields.has("span") ? try fields.range() : .prefix(try fields.find("prefix", as: JSONBytes.self)?.bytes ?? Bytes())
        after = try fields.find("start_after", as: JSONBytes.self)?.bytes ?? Bytes()
        limit = try fields.pageLimit()
        hasLimit = fields.has("limit")
        wantsValues = try !(fields.find("keys_only") ?? false)
        countsOnly = try fields.find("count_only") ?? false
        revision = try fields.revision()
        freshness = try fields.freshness()
    }
}

private struct JSONPage: Encodable {
    var revision: UInt64
    var age: LocalAge?
    var entries: [JSONEntry]?
    var more: Bool?
    var count: Int?

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encodeIfPresent(entries, forKey: "entries")
        try container.encodeIfPresent(more, forKey: "more")
        try container.encodeIfPresent(count, forKey: "count")
        try container.encode(revision, forKey: "revision")
        if let header = age?.header { try container.encode(JSONResult.Header(header: header), forKey: "header") }
    }
}

private struct JSONEntry: Encodable {
    var entry: KeyEntry
    var hasValue: Bool

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(JSONBytes(entry.key), forKey: "key")
        if hasValue { try container.encode(JSONValue(entry.value), forKey: "value") }
        try container.encode(entry.modified, forKey: "revision")
        try container.encode(entry.created, forKey: "created")
        try container.encode(entry.version, forKey: "version")
        if entry.lease != 0 { try container.encode(entry.lease, forKey: "lease") }
    }
}
