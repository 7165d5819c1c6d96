import Base
import Keyspace
import Server

/// Lists of strings under keys, as a laboratory of students uses them: PUT, APPEND and GET on `/keys/{key}`.
enum ListsAPI {
    static let prefix = "/keys/"
    private static let invalid = Reply.text(400, "The request is not valid")
    private static let invalidValue = Reply.text(400, "The request value is not valid")

    /// The key is the rest of the path, decoded once.
    static func answer(_ call: Call, _ body: Bytes) throws {
        guard let key = percentDecoded(call.web.asked.path.dropFirst(prefix.count)) else { throw invalid }
        guard call.web.asked.method == "POST" else { return get(key, call) }
        call.convert(bytes: body.count) {
            Command.single(try change(of: key, body)).encode()
        } then: {
            call.store.write(call, encoded: $0) { _ in call.web.respond(Reply(204)) }
        }
    }

    private static func get(_ key: Bytes, _ call: Call) {
        call.store.read(call, .single(.get(key: key)), .linearizable) { outcome, _ in
            switch outcome.result {
            case .single(.value(.list(let items), _, _, _, _)): call.respond(items, holding: items.packed.count)
            case .single(.value(.data, _, _, _, _)):
                call.web.respond(.text(400, "The value is not a list of strings; read it with /v1/kv/get"))
            default: call.web.respond(Reply(404))
            }
        }
    }

    /// First whether it is a request at all, then its type, then its value.
    private static func change(of key: Bytes, _ body: Bytes) throws -> Operation {
        do {
            let json = try JSONText(body: body)
            guard let type = json["type"], let value = json["value"] else { throw invalid }
            switch type {
            case .string("PUT"): return .set(key: key, value: .list(try ItemList(json: value)))
            case .string("APPEND"): return .appendItem(key: key, item: Bytes(utf8: try String(json: value)))
            default: throw Reply.text(400, "The request type is not correct")
            }
        } catch let failure as JSONText.Failure {
            // A lone surrogate is well-formed JSON, but no text.
            throw failure.isUnpairedSurrogate ? invalidValue : invalid
        } catch is BadRequest {
            throw invalidValue
        }
    }
}
