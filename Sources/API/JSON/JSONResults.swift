import Base
import FoundationEssentials
import Keyspace
import Replica
import Server
import Wire

/// The answer to one operation: alone, its members; within a transaction, under its name.
struct JSONResult: Encodable {
    var result: OperationResult
    /// The entry's, which a write answers with.
    var revision: UInt64
    /// Of a page of keys, whether there are more; nil within a transaction, which says nothing of it.
    var more: Bool?
    /// Of a local read.
    var age: LocalAge?

    private var name: String {
        switch result {
        case .pong: "ping"
        case .value: "get"
        case .set, .put: "set"
        case .length: "strlen"
        case .deleted: "delete"
        case .appended: "append"
        case .keys: "keys"
        case .transaction: "transact"
        case .range: "range"
        case .rangeDeleted: "delete_range"
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        switch result {
        case .pong:
            try container.encode("PONG", forKey: "message")
        case .value(let value, let revision, let created, let version, let lease):
            try container.encodeIfPresent(value.map(JSONValue.init), forKey: "value")
            try container.encode(revision, forKey: "revision")
            // Not known, or no key.
            guard created > 0 else { break }
            try container.encode(created, forKey: "created")
            try container.encode(version, forKey: "version")
            if lease != 0 { try container.encode(lease, forKey: "lease") }
        case .set:
            try container.encode(revision, forKey: "revision")
        case .length(let length):
            try container.encode(length, forKey: "length")
        case .deleted(let previous):
            try container.encodeIfPresent(previous.map(JSONValue.init), forKey: "previous")
            try container.encode(revision, forKey: "revision")
        case .appended(let length):
            try container.encode(length, forKey: "length")
            try container.encode(revision, forKey: "revision")
        case .keys(let keys):
            try container.encode(keys.map(JSONBytes.init), forKey: "keys")
            guard let more else { break }
            try container.encode(more, forKey: "more")
            try container.encode(revision, forKey: "revision")
        case .transaction(let results, let succeeded):
            try container.encode(succeeded, forKey: "succeeded")
            try container.encode(results.map { Named(result: JSONResult(result: $0, revision: revision)) }, forKey: "results")
            try container.encode(revision, forKey: "revision")
        // Nobody asks for these in JSON; a repeated request id may bring the answer to another client's request.
        case .range(let page), .rangeDeleted(let page):
            try container.encode(page.count, forKey: "count")
        case .put:
            try container.encode(revision, forKey: "revision")
        }
        if let header = age?.header { try container.encode(Header(header: header), forKey: "header") }
    }

    /// How old the answer may be.
    struct Header: Encodable {
        var header: Wire.ResponseHeader

        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: Field.self)
            try container.encode(header.appliedIndex.rawValue, forKey: "applied_index")
            try container.encodeIfPresent(header.leaderHeardMs, forKey: "leader_heard_ms")
        }
    }

    /// Under its name.
    struct Named: Encodable {
        var result: JSONResult
        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: Field.self)
            try container.encode(result, forKey: Field(result.name))
        }
    }
}

extension OperationResult {
    /// About how many bytes it takes in JSON, known before any of them is written.
    var jsonSize: Int {
        switch self {
        case .pong, .set, .length, .appended, .range, .rangeDeleted, .put: 48
        case .value(let value, _, _, _, _), .deleted(let value): 64 + (value?.jsonSize ?? 0)
        case .keys(let keys): keys.reduce(48) { $0 + $1.jsonSize }
        case .transaction(let results, _): results.reduce(48) { $0 + $1.jsonSize }
        }
    }
}

extension Value {
    fileprivate var jsonSize: Int {
        switch self {
        case .data(let bytes): bytes.jsonSize
        // The packed form has two bytes or more beside each item, as JSON has.
        case .list(let items): items.packed.jsonSize + items.count
        }
    }
}

extension Bytes {
    /// As a string, in which control characters take six bytes and others up to two; base 64 takes four for three.
    fileprivate var jsonSize: Int {
        withUnsafeBytes { bytes in
            var size = 16 + bytes.count + bytes.count / 3
            for byte in bytes where byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
                size += byte < 0x20 ? 5 : 1
            }
            return size
        }
    }
}
