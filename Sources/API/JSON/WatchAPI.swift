import Base
import FoundationEssentials
import Keyspace
import Replica
import Server

/// `/v1/kv/watch`: server-sent events (HTML standard, section 9.2) of changes of keys. A client that reads slowly is told no more until
/// it has read: nothing is kept for it.
enum WatchAPI {
    private static let longestKey = Limits().keySize
    private static let retry = Data("retry: 500\n\n".utf8)

    static func open(_ asked: Asked, _ member: Member, _ limits: GatewayLimits, _ traffic: Traffic) async throws -> Reply {
        let (request, from) = try Self.request(asked)
        guard !asked.isHead else { return EventsAPI.head }
        let watch = try await member.watch(request, from: from, within: limits.patience)
        asked.whenGone { Task { await member.end(watch) } }
        let host = asked.client.host
        var reply = EventsAPI.head
        reply.stream = ReplyStream {
            await member.leave(watch)
        } run: { write in
            // A browser whose stream ended asks again after so many milliseconds.
            try await write(retry)
            while let news = await member.next(watch) {
                for news in news {
                    // A client that finds no room comes back to where it was.
                    guard let event = try await event(of: news, to: host, traffic) else { return }
                    guard let room = traffic.room(for: event.count, to: host) else { return }
                    try await write(event)
                    withExtendedLifetime(room) {}
                }
            }
        }
        return reply
    }

    /// A browser that comes back says what it has heard, and that counts more than `from`.
    private static func request(_ asked: Asked) throws(BadRequest) -> (WatchRequest, from: UInt64) {
        let query = try Query(asked.query, allowed: ["key", "prefix", "from", "previous", "only"])
        let keys: KeyRange
        if let key = query["key"] {
            guard query["prefix"] == nil else { throw BadRequest("either 'key' or 'prefix'") }
            guard 1...longestKey ~= key.count else { throw BadRequest("a key has 1 to \(longestKey) bytes") }
            keys = .key(key)
        } else {
            keys = .prefix(query["prefix"] ?? Bytes())
        }
        let previous = query["previous"]
        guard previous == nil || previous == "true" || previous == "false" else { throw BadRequest("'previous' is true or false") }
        let only: KeyChange.Kind?
        switch query["only"] {
        case nil: only = nil
        case "SET": only = .set
        case "DELETE": only = .delete
        default: throw BadRequest("'only' is SET or DELETE")
        }
        var from = try query.number("from") ?? 0
        if let last = asked.lastEventID {
            guard let last = UInt64(last), last < .max else { throw BadRequest("Last-Event-ID is no revision") }
            from = last + 1
        }
        return (WatchRequest(keys, wantsBefore: previous == "true", only: only), from)
    }

    /// Nil when there is no room for the changes while they wait to be encoded, or when the client has gone.
    private static func event(of news: WatchNews, to host: Substring, _ traffic: Traffic) async throws -> Data? {
        let size = news.changes.reduce(0) { $0 + $1.size }
        guard let room = traffic.room(for: size, to: host) else { return nil }
        defer { withExtendedLifetime(room) {} }
        let weight = news.changes.reduce(0) {
            $0 + WorkThreads.objectWeight + $1.key.count + ($1.now?.value.weight ?? 0) + ($1.before?.value.weight ?? 0)
        }
        return try await WorkThreads.run(weight: weight) { try event(of: news) }
    }

    /// `id`: the revision up to which all is told. Behind what is compacted a browser goes on by itself.
    private static func event(of news: WatchNews) throws -> Data {
        var event = Data("id: \(news.revision)\n".utf8)
        if case .compacted(let earliest) = news.ending { event = Data("id: \(earliest)\nevent: compacted\n".utf8) }
        event.append(contentsOf: "data: ".utf8)
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        event.append(try encoder.encode(JSONNews(news: news)))
        event.append(contentsOf: "\n\n".utf8)
        return event
    }
}

/// One message of a watch.
private struct JSONNews: Encodable {
    var news: WatchNews

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(news.revision, forKey: "revision")
        try container.encode(news.changes.map { Change(change: $0) }, forKey: "changes")
        if case .compacted(let earliest) = news.ending { try container.encode(earliest, forKey: "compacted_revision") }
    }

    struct Change: Encodable {
        var change: KeyChange

        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: Field.self)
            try container.encode(change.now == nil ? "DELETE" : "SET", forKey: "type")
            try container.encode(JSONBytes(change.key), forKey: "key")
            try container.encode(change.revision, forKey: "revision")
            if let now = change.now {
                try container.encode(JSONValue(now.value), forKey: "value")
                try container.encode(now.created, forKey: "created")
                try container.encode(now.version, forKey: "version")
            }
            try container.encodeIfPresent(change.before.map { JSONValue($0.value) }, forKey: "previous")
        }
    }
}
