import Base
import HTTP
import Keyspace
import Server
import Watch

/// `/v1/kv/watch`: server-sent events (HTML standard, section 9.2) of changes of keys. A client that reads slowly is told no more until
/// it has read: nothing is kept for it.
enum WatchAPI {
    private static let longestKey = Limits().keySize

    static func open(_ call: Call) throws {
        let web = call.web
        let (request, from) = try Self.request(web.asked)
        guard web.http.wantsBody else { return web.beginEvents() }
        let cluster = call.clusterID
        call.store.watch(call, request, from: from, began: web.beginEvents) { shared in
            let held = shared.news.changes.reduce(0) { $0 + MemoryLayout<KeyChange>.stride + $1.size }
            guard held <= GatewayLimits.loopBytes else {
                web.writer.append(.value(event(of: shared.news, in: cluster)), holding: held)
                return web.writer.flush()
            }
            let texts = shared.encoded(as: .json) { news in
                var event = event(of: news, in: cluster)
                return [event.next(upTo: .max)]
            }
            for text in texts { web.send(text: text) }
        }
    }

    static func progress(_ call: Call, _ body: Bytes) {
        call.decode(body) { json in
            let fields = try Fields(json, Fields.rangeNames + ["after_revision"])
            return (try fields.requiredRange(of: "a progress request"), try fields.find("after_revision", as: UInt64.self) ?? 0)
        } then: { keys, known in
            call.store.progress(call, of: keys, after: known) {
                call.respond(["revision": $0, "last_change": $1, "cluster_id": call.clusterID])
            }
        }
    }

    /// A browser that comes back says what it has heard, and that counts more than `from`.
    private static func request(_ asked: Asked) throws(BadRequest) -> (WatchRequest, from: UInt64) {
        let query = try Query(asked.query, allowed: ["key", "prefix", "from", "previous", "only"])
        let keys: KeyRange
        if let key = query["key"] {
            guard query["prefix"] == nil else { throw BadRequest("either 'key' or 'prefix'") }
            guard 1...longestKey ~= key.count else { throw BadRequest("a key must be 1 to \(longestKey) bytes long") }
            keys = .key(key)
        } else {
            keys = .prefix(query["prefix"] ?? Bytes())
        }
        let previous = query["previous"]
        guard previous == nil || previous == "true" || previous == "false" else { throw BadRequest("'previous' must be true or false") }
        let only: KeyChange.Kind?
        switch query["only"] {
        case nil: only = nil
        case "SET": only = .set
        case "DELETE": only = .delete
        default: throw BadRequest("'only' must be SET or DELETE")
        }
        var from = try query.number("from") ?? 0
        if let last = asked.head["last-event-id"] {
            guard let last = UInt64(last), last < .max else { throw BadRequest("Last-Event-ID must be a revision number") }
            from = last + 1
        }
        return (WatchRequest(keys, wantsBefore: previous == "true", only: only), from)
    }

    /// `id`: the revision up to which all is told. Behind what is compacted a browser goes on by itself.
    private static func event(of news: WatchNews, in cluster: JSONIdentity) -> JSONStream {
        let compacted: UInt64? = if case .compacted(let earliest) = news.ending { earliest } else { nil }
        let head = compacted.map { "id: \($0)\nevent: compacted\n" } ?? "id: \(news.revision)\n"
        let data: JSONObject = ["revision": news.revision, "changes": news.changes, "compacted_revision": compacted, "cluster_id": cluster]
        return JSONStream(data.json, prefix: head + "data: ", suffix: "\n\n")
    }
}

extension KeyChange: JSONWritable {
    var json: JSONOutput {
        .object([
            "type": now == nil ? "DELETE" : "SET", "key": key, "revision": revision, "value": now?.value, "created": now?.created,
            "version": now?.version, "previous": before?.value,
        ])
    }
}
