import Base
import Keyspace
import Server
import Wire

/// `POST /v1/kv/range`: keys with all that is known of them, a page at a time, or how many there are.
enum RangeAPI {
    static func answer(_ call: Call, _ body: Bytes) {
        call.decode(body, JSONRange.init(json:)) { asked in
            let scan = KeyScan(
                asked.keys, startAfter: asked.after, limit: asked.countsOnly && !asked.hasLimit ? 0 : asked.limit, at: asked.revision)
            guard asked.countsOnly else { return page(call, scan, asked.wantsValues ? .entriesWithValues : .entries, asked.freshness) }
            // Counting millions of keys in the history takes long. Without a leader the store still fails the call.
            call.web.cancelDeadline()
            call.store.list(call, scan, .count, asked.freshness) {
                call.respond(["count": $0.count, "revision": $0.revision, "cluster_id": call.clusterID, "header": $0.age?.header])
            }
        }
    }

    /// Responds with one page from one version of the store. The next page begins behind its last key.
    static func page(_ call: Call, _ asked: KeyScan, _ content: Listing.Content, _ freshness: Freshness) {
        let most = Int(asked.remaining)
        // One more than asked for shows whether there are more.
        let scan = KeyScan(asked.keys, startAfter: asked.after ?? Bytes(), limit: asked.remaining + 1, at: asked.revision)
        var (names, entries, bytes) = ([Bytes](), [KeyEntry](), 0)
        var rebuiltBytes = 0
        call.store.list(call, scan, content, freshness) { slice in
            call.web.cancelDeadline()
            names += slice.names
            entries += slice.entries
            bytes += slice.names.reduce(0) { $0 + $1.count } + slice.entries.reduce(0) { $0 + $1.key.count + $1.valueSize }
            let count = names.count + entries.count
            let held = bytes + count * MemoryLayout<KeyEntry>.stride
            guard slice.isLast || bytes >= GatewayLimits.pageBytes else {
                rebuiltBytes += slice.rebuiltBytes
                _ = call.web.countUnsent(slice.rebuiltBytes)
                return call.web.noteDecodedRequest(bytes: held - bytes)
            }
            _ = call.web.countUnsent(-rebuiltBytes)
            call.web.takesMore = false
            let items: JSONObject =
                content == .names
                ? ["keys": Array(names.prefix(most))]
                : [
                    "entries": JSONOutput.entries(Array(entries.prefix(most)), withValues: content == .entriesWithValues),
                    "cluster_id": call.clusterID,
                ]
            call.respond(
                items + ["more": !slice.isLast || count > most, "revision": slice.revision, "header": slice.age?.header], holding: held)
        }
    }
}

extension Call {
    var clusterID: JSONIdentity { JSONIdentity(store.cluster.id.rawValue) }
}

struct JSONRange: JSONReadable {
    var keys: KeyRange
    var after: Bytes
    var limit: UInt64
    /// Keys are counted without one unless it is given.
    var hasLimit: Bool
    var wantsValues: Bool
    var countsOnly: Bool
    var revision: UInt64
    var freshness: Freshness

    private static let names = ["prefix", "span", "start_after", "limit", "keys_only", "count_only", "at_revision"]

    /// As a step of a transaction, where no limit means all keys.
    var query: RangeQuery {
        Wire.RangeRequest(
            keys, after: after, limit: hasLimit ? limit : 0, countsOnly ? .count : wantsValues ? .values : .keysAlone, at: revision
        ).query
    }

    init(json: JSONText) throws { try self.init(Fields(json, Self.names + ["consistency"])) }

    init(step json: JSONText) throws { try self.init(Fields(json, Self.names)) }

    private init(_ fields: Fields) throws {
        guard !fields.has("prefix") || !fields.has("span") else { throw fields.fail("either 'prefix' or 'span'") }
        keys = fields.has("span") ? try fields.range() : .prefix(try fields.find("prefix") ?? Bytes())
        after = try fields.find("start_after") ?? Bytes()
        limit = try fields.pageLimit()
        hasLimit = fields.has("limit")
        wantsValues = try !(fields.find("keys_only") ?? false)
        countsOnly = try fields.find("count_only") ?? false
        revision = try fields.revision()
        freshness = try fields.freshness()
    }
}
