import Base
import FoundationEssentials
import Keyspace
import Replica
import Wire

// The KV service's requests and answers in JSON, as openapi.json has them.

struct JSONValue: Codable, Sendable {
    var value: Value

    init(_ value: Value) { self.value = value }

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["data", "list"])
        guard fields.has("data") != fields.has("list") else { throw fields.fail("", "a value has either 'data' or 'list'") }
        if let data = try fields.find("data", as: JSONBytes.self) {
            value = .data(data.bytes)
        } else {
            value = .list(ItemList(try fields.get("list", as: [String].self).map(Bytes.init(utf8:))))
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        switch value {
        case .data(let bytes): try container.encode(JSONBytes(bytes), forKey: "data")
        case .list(let items): try container.encode(items.texts, forKey: "list")
        }
    }
}

extension ItemList {
    /// The items as strings: each was checked to be UTF-8 when it came in.
    var texts: [String] { map { $0.utf8String ?? "" } }
}

/// What a read or a write asks, with what stands beside the operation.
struct JSONRequest {
    var operation: Operation
    var freshness = Freshness.linearizable
    var requestID: Wire.RequestID?
}

/// The names that the KV service gives its operations.
enum OperationName: String, CaseIterable {
    case ping, get, set, strlen, delete, append, keys, transact

    /// - Parameter alone: not within a transaction, which has one `request_id` and one consistency for all.
    func decode(_ decoder: any Decoder, alone: Bool) throws -> JSONRequest {
        let (consistency, requestID) = alone ? (["consistency"], ["request_id"]) : ([], [])
        switch self {
        case .ping:
            _ = try Fields(decoder)
            return JSONRequest(operation: .ping)
        case .get, .strlen:
            let fields = try Fields(decoder, ["key", "at_revision"] + consistency)
            let key = try fields.key()
            let operation: Operation = self == .get ? .get(key: key) : .strlen(key: key)
            return JSONRequest(operation: operation.at(try fields.revision()), freshness: try fields.freshness())
        case .set:
            let fields = try Fields(decoder, ["key", "value", "lease", "ttl_ms"] + requestID)
            let value = try fields.get("value", as: JSONValue.self).value
            return JSONRequest(operation: try fields.set(try fields.key(), value), requestID: try fields.requestID())
        case .delete:
            let fields = try Fields(decoder, ["key"] + requestID)
            return JSONRequest(operation: .delete(key: try fields.key()), requestID: try fields.requestID())
        case .append:
            let fields = try Fields(decoder, ["key", "suffix", "item"] + requestID)
            return JSONRequest(operation: try fields.append(), requestID: try fields.requestID())
        case .keys:
            let fields = try Fields(decoder, ["prefix", "start_after", "limit", "at_revision"] + consistency)
            return JSONRequest(operation: try fields.keys().at(try fields.revision()), freshness: try fields.freshness())
        case .transact:
            let fields = try Fields(decoder, ["compare", "operations", "otherwise"] + requestID)
            return JSONRequest(operation: .transact(try fields.transaction(decoder)), requestID: try fields.requestID())
        }
    }
}

extension Fields {
    func key() throws -> Bytes {
        let key = try get("key", as: JSONBytes.self).bytes
        guard !key.isEmpty else { throw fail("key", "the key is empty") }
        return key
    }

    /// 0: the store as it is.
    func revision() throws -> UInt64 { try find("at_revision") ?? 0 }

    func freshness() throws -> Freshness {
        switch try find("consistency", as: String.self) {
        case nil, "LINEARIZABLE": .linearizable
        case "LEASE": .lease
        case "LOCAL": .local
        case .some: throw fail("consistency", "LINEARIZABLE, LEASE or LOCAL")
        }
    }

    fileprivate func append() throws -> Operation {
        guard has("suffix") != has("item") else { throw fail("", "an append has either 'suffix' or 'item'") }
        if let suffix = try find("suffix", as: JSONBytes.self) {
            return .append(key: try key(), suffix: suffix.bytes)
        }
        return .appendItem(key: try key(), item: Bytes(utf8: try get("item", as: String.self)))
    }

    fileprivate func keys() throws -> Operation {
        .keys(
            prefix: try find("prefix", as: JSONBytes.self)?.bytes ?? Bytes(),
            startAfter: try find("start_after", as: JSONBytes.self)?.bytes ?? Bytes(), limit: try pageLimit())
    }

    func pageLimit() throws -> UInt64 {
        let most = UInt64(GatewayLimits().pageKeys)
        let limit = try find("limit", as: UInt64.self) ?? 1_000
        guard (1...most).contains(limit) else { throw fail("limit", "from 1 to \(most)") }
        return limit
    }

    func requestID() throws -> Wire.RequestID? { try find("request_id", as: JSONRequestID.self)?.value }
}

private struct JSONRequestID: Decodable {
    var value: Wire.RequestID

    init(from decoder: any Decoder) throws {
        let fields = try Fields(decoder, ["session_id", "sequence", "lowest_awaited"])
        value = Wire.RequestID(
            sessionID: try fields.get("session_id", as: JSONIdentity.self).value,
            sequence: try fields.get("sequence", as: UInt64.self), lowestAwaited: try fields.find("lowest_awaited") ?? 0)
        guard value.sessionID > 0 else { throw fields.fail("session_id", "from open-session; never 0") }
        guard value.sequence > 0 else { throw fields.fail("sequence", "from 1 on") }
    }
}

/// The body of one KV request; which operation it is, the path says, and the decoder carries.
private struct JSONBody: Decodable {
    var request: JSONRequest

    init(from decoder: any Decoder) throws {
        guard let name = decoder.userInfo[.operationName] as? OperationName else {
            preconditionFailure("the decoder of a KV request knows its operation")
        }
        request = try name.decode(decoder, alone: true)
    }
}

extension CodingUserInfoKey {
    fileprivate static let operationName: CodingUserInfoKey = {
        guard let key = CodingUserInfoKey(rawValue: "operationName") else {
            preconditionFailure("any text is a key")
        }
        return key
    }()
}

extension JSONRequest {
    init(_ name: OperationName, from body: Data) async throws {
        self = try await decode(JSONBody.self, from: body, [.operationName: name]).request
    }
}
