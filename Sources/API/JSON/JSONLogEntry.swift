import Base
import Consensus
import FoundationEssentials
import Keyspace
import Wire

/// One entry of a member's log, for people: a value that is large is cut.
struct JSONLogEntry: Encodable {
    private var record: Wire.LogRecord

    /// Bytes of a key or value that are shown; the rest is counted.
    static let shownBytes = 1_024
    /// Operations of a transaction that are shown, of each branch, and comparisons.
    static let shownOperations = 100

    init(_ record: Wire.LogRecord) { self.record = record }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(record.index.rawValue, forKey: "index")
        try container.encode(record.term.rawValue, forKey: "term")
        try container.encode(record.kind.name, forKey: "kind")
        try container.encode(record.timeMs, forKey: "time_ms")
        try container.encode(record.isCommitted, forKey: "committed")
        try container.encode(record.size, forKey: "size")
        if let id = record.requestID {
            try container.encode(JSONIdentity(id.sessionID), forKey: "session_id")
            try container.encode(id.sequence, forKey: "sequence")
        }
        if let configuration = record.configuration {
            try container.encode(configuration.members.map { JSONMember(member: $0) }, forKey: "members")
        }
        if let leases = record.leases { try container.encode(JSONLoggedLeases(change: leases), forKey: "leases") }
        switch record.command {
        case .single(let operation):
            try container.encode([JSONLoggedOperation(operation: operation)], forKey: "operations")
        case .transaction(let transaction):
            func shown(_ operations: [Operation]) -> [JSONLoggedOperation] {
                operations.prefix(Self.shownOperations).map(JSONLoggedOperation.init)
            }
            try container.encode(shown(transaction.operations), forKey: "operations")
            try container.encode(true, forKey: "transaction")
            if !transaction.conditions.isEmpty {
                let comparisons = transaction.conditions.prefix(Self.shownOperations).map(JSONLoggedComparison.init)
                try container.encode(comparisons, forKey: "compare")
                try container.encode(shown(transaction.otherwise), forKey: "otherwise")
            }
        case nil: break
        }
    }
}

/// A comparison as it stands in the log.
private struct JSONLoggedComparison: Encodable {
    var condition: Condition

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        switch condition.keys {
        case .key(let key): try container.encode(JSONBytes(key.cutForDisplay), forKey: "key")
        case .span(let from, let before):
            try container.encode(JSONBytes(from.cutForDisplay), forKey: "start")
            try container.encodeIfPresent(before.map { JSONBytes($0.cutForDisplay) }, forKey: "end")
        }
        try container.encode(condition.relation.name, forKey: "relation")
        switch condition.target {
        case .value(.data(let data)): try container.encode(JSONBytes(data.cutForDisplay), forKey: "data")
        case .value(.list(let items)): try container.encode(items.count, forKey: "items")
        case .version(let number): try container.encode(number, forKey: "version")
        case .created(let number): try container.encode(number, forKey: "created")
        case .modified(let number): try container.encode(number, forKey: "modified")
        case .lease(let number): try container.encode(number, forKey: "lease")
        }
    }
}

/// What an entry does to leases: the first of them.
private struct JSONLoggedLeases: Encodable {
    var change: LeaseChange

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        let (type, ids): (String, [UInt64]) =
            switch change {
            case .grant(let id, _): ("GRANT", [id])
            case .revoke(let id): ("REVOKE", [id])
            case .end(let ids): ("END", ids)
            }
        try container.encode(type, forKey: "type")
        try container.encode(Array(ids.prefix(JSONLogEntry.shownOperations)), forKey: "ids")
        if case .grant(_, let ttlMs) = change { try container.encode(ttlMs, forKey: "ttl_ms") }
    }
}

/// An operation as it stands in the log: what it does, to which key, with what; `size` when the value was cut.
private struct JSONLoggedOperation: Encodable {
    var operation: Operation

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        func put(_ name: String, _ bytes: Bytes) throws {
            if bytes.count > JSONLogEntry.shownBytes {
                try container.encode(bytes.count, forKey: "size")
            }
            try container.encode(JSONBytes(bytes.cutForDisplay), forKey: Field(name))
        }
        if case .past(let revision, let operation) = operation {
            try container.encode(revision, forKey: "at_revision")
            return try JSONLoggedOperation(operation: operation).encode(to: encoder)
        }
        try container.encode(operation.name, forKey: "operation")
        if case .setLeased(_, _, let lease) = operation {
            switch lease {
            case .granted(let id): try container.encode(id, forKey: "lease")
            case .own(let ttlMs): try container.encode(ttlMs, forKey: "ttl_ms")
            }
        }
        if let key = operation.key { try container.encode(JSONBytes(key.cutForDisplay), forKey: "key") }
        switch operation {
        case .ping, .get, .strlen, .delete, .keys, .past, .range, .deleteRange: break
        case .put(let asked):
            if let lease = asked.lease, lease != 0 { try container.encode(lease, forKey: "lease") }
            if case .data(let data)? = asked.value { try put("data", data) }
        // Of a transaction within another, only how many operations it has.
        case .transact(let transaction):
            try container.encode(transaction.operations.count + transaction.otherwise.count, forKey: "items")
        case .set(_, .data(let data)), .setLeased(_, .data(let data), _): try put("data", data)
        case .set(_, .list(let items)), .setLeased(_, .list(let items), _):
            try container.encode(items.count, forKey: "items")
            var room = JSONLogEntry.shownBytes
            let shown = items.prefix { item in
                room -= item.count + 1
                return room >= 0
            }
            try container.encode(shown.map(JSONBytes.init), forKey: "list")
        case .append(_, let suffix): try put("suffix", suffix)
        case .appendItem(_, let item): try put("item", item)
        }
    }
}

extension Operation {
    fileprivate var name: String {
        switch self {
        case .ping: "ping"
        case .get: "get"
        case .set, .setLeased: "set"
        case .strlen: "strlen"
        case .delete: "delete"
        case .append, .appendItem: "append"
        case .keys: "keys"
        case .transact: "transact"
        case .past(_, let operation): operation.name
        case .range: "range"
        case .deleteRange: "delete_range"
        case .put: "put"
        }
    }
}

extension Bytes {
    /// The first bytes; where they are text, not half of a character.
    fileprivate var cutForDisplay: Bytes {
        guard count > JSONLogEntry.shownBytes else { return self }
        var end = JSONLogEntry.shownBytes
        while end > JSONLogEntry.shownBytes - 4, self[end] & 0xc0 == 0x80 { end -= 1 }
        return self[0..<end]
    }
}

extension Entry.Kind {
    fileprivate var name: String {
        switch self {
        case .noOperation: "NO_OPERATION"
        case .command: "COMMAND"
        case .configuration: "CONFIGURATION"
        case .openSession: "OPEN_SESSION"
        case .closeSession: "CLOSE_SESSION"
        case .featureLevel: "FEATURE_LEVEL"
        case .compaction: "COMPACTION"
        case .historyLimits: "HISTORY_LIMITS"
        case .lease: "LEASE"
        case .auth: "AUTH"
        case .settings: "SETTINGS"
        default: "UNKNOWN"
        }
    }
}
