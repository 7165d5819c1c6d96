import Base
import Keyspace
import Server
import Wire

/// `POST /v1/kv/gather`: `KV.Gather` in JSON.
enum GatherAPI {
    private struct Element: Sendable {
        var name: OperationName
        var request: Result<JSONRequest, BadRequest>
        var bytes: Int
        var traceparent: String?
    }

    private static let routes = Dictionary(
        uniqueKeysWithValues: [OperationName.get, .set, .strlen, .append, .increment, .putJob, .transact].map {
            ($0, LoadName(Bytes(utf8: $0.path)))
        })

    static func answer(_ carrier: Call, _ body: Bytes) {
        guard body.count <= Wire.maxGatheredBytes else { return carrier.fail(Wire.DecodeFailure.tooManyCalls) }
        carrier.decode(body) { json -> [Element?] in
            try Fields(json, ["calls"]).find("calls") { try $0.items(element) } ?? []
        } then: { elements in
            guard elements.count <= Wire.maxGatheredCalls else { return carrier.fail(Wire.DecodeFailure.tooManyCalls) }
            Gathering.run(elements.count, on: carrier) { gathering in
                for element in elements { add(element, to: gathering) }
            } respond: { endings in
                carrier.web.respond(Reply(200, contentType: Reply.jsonType, body: text(of: endings, for: elements)))
            }
        }
    }

    /// Nil for a kind of call that is not gathered.
    private static func element(_ json: JSONText) throws -> Element? {
        let all: [(String, JSONText)] = if case .object(let members) = json { members } else { [] }
        let members = all.filter { $0.0 != "traceparent" }
        guard members.count == 1 else { throw BadRequest(value: ": a call must be an object with one field, named after the operation") }
        guard let name = OperationName(rawValue: members[0].0), routes[name] != nil else { return nil }
        let traceparent = try all.first { $0.0 == "traceparent" }.map { try String(json: $0.1) }
        let bytes = members[0].1.text.utf8.count
        do {
            let request = try name.decode(members[0].1)
            return hasSmallResult(request.operation)
                ? Element(name: name, request: .success(request), bytes: bytes, traceparent: traceparent) : nil
        } catch let problem as BadRequest {
            return Element(name: name, request: .failure(problem), bytes: bytes, traceparent: traceparent)
        }
    }

    /// A write's result cannot be left out of a full response, so a transaction may return no values.
    private static func hasSmallResult(_ operation: Operation) -> Bool {
        guard case .transact(let transaction) = operation else { return true }
        guard transaction.otherwise.isEmpty, !transaction.operations.isEmpty else { return false }
        return transaction.operations.allSatisfy { step in
            switch step {
            case .set, .setLeased, .put, .deleteRange, .increment, .queue: true
            default: false
            }
        }
    }

    private static func add(_ element: Element?, to gathering: Gathering) {
        guard let element, let route = routes[element.name] else { return gathering.skip() }
        gathering.add(route, bytes: element.bytes, traceparent: element.traceparent) { call in
            switch element.request {
            case .success(let request): KVAPI.execute(request, call) { body, _ in call.reply(body.json.text) }
            case .failure(let problem): call.fail(Failure(.invalidArgument, problem.message))
            }
        }
    }

    private static func text(of endings: [Gathering.Ending], for elements: [Element?]) -> Bytes {
        var text = ByteWriter(capacity: 4 << 10)
        text.write(utf8: "{\"results\":[")
        for (place, ending) in endings.enumerated() {
            text.write(utf8: place == 0 ? "{" : ",{")
            switch (elements[place], ending) {
            case (let element?, .response(let body)):
                JSONText.write(name: element.name.rawValue, isFirst: true, into: &text)
                text.write(body)
            case (_, .failure(let status, let trailers)):
                JSONText.write(name: "error", isFirst: true, into: &text)
                text.write(Reply(status, trailers, in: .native).body)
            default: break
            }
            text.write(utf8: "}")
        }
        text.write(utf8: "]}")
        return text.finish()
    }
}
