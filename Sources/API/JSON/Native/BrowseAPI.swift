import Base
import Keyspace
import Server

/// `POST /v1/kv/usage` and `/v1/kv/search`: folder sizes and key search, a page at a time.
enum BrowseAPI {
    private static let maxSearchBytes = 1 << 10
    private static let pageFields = ["prefix", "start_after", "limit", "consistency"]

    static func usage(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, pageFields)
            return (try query(fields), try fields.freshness())
        } then: { query, freshness in
            call.store.usage(call, query, freshness) { respond(call, with: $0) }
        }
    }

    static func search(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, pageFields + ["contains"])
            return (try query(fields), try fields.get("contains", as: Bytes.self), try fields.freshness())
        } then: { query, text, freshness in
            guard text.count <= maxSearchBytes else {
                throw Failure(.resourceExhausted, "the search text exceeds the limit of \(maxSearchBytes) bytes")
            }
            call.store.search(call, query, for: text, freshness) { respond(call, with: $0) }
        }
    }

    private static func query(_ fields: Fields) throws -> UsageQuery {
        try UsageQuery(
            prefix: fields.find("prefix") ?? Bytes(), after: fields.find("start_after") ?? Bytes(), limit: Int(fields.pageLimit()))
    }

    private static func respond(_ call: Call, with page: UsagePage) {
        let total: JSONObject? = page.total.map { ["keys": $0.keys, "bytes": $0.bytes] }
        let fields: JSONObject = ["entries": page.children, "more": page.hasMore, "total": total, "revision": page.revision]
        call.respond(fields, holding: page.children.reduce(0) { $0 + MemoryLayout<Usage>.stride + $1.name.count })
    }
}

extension Usage: JSONWritable {
    var json: JSONOutput { .object(["name": name, "folder": isFolder, "keys": keys, "bytes": bytes]) }
}
