import Base
import Consensus
import Keyspace
import Wire

/// Bytes of a key or value that are shown; the rest is counted.
private let shownBytes = 1_024
/// Operations of a transaction that are shown, of each branch, and comparisons.
private let shownOperations = 100

extension Wire.LogRecord {
    /// One entry of a member's log, for people: a value that is large is cut.
    var fields: JSONObject {
        func shown(_ operations: [Operation]) -> [JSONObject] { operations.prefix(shownOperations).map(\.logged) }
        var fields: JSONObject = [
            "index": index, "term": term, "kind": kind.name, "time_ms": timeMs, "committed": isCommitted, "size": size,
            "session_id": requestID.map { JSONIdentity($0.sessionID) }, "sequence": requestID?.sequence,
            "members": configuration?.members.map(\.fields), "leases": leases?.logged, "delta": delta?.logged,
        ]
        switch command {
        case .single(let operation): fields += ["operations": shown([operation])]
        case .transaction(let transaction):
            fields += ["operations": shown(transaction.operations), "transaction": true]
            guard !transaction.conditions.isEmpty else { break }
            fields += ["compare": transaction.conditions.prefix(shownOperations).map(\.logged), "otherwise": shown(transaction.otherwise)]
        case nil: break
        }
        return fields
    }
}

extension Condition {
    fileprivate var logged: JSONObject {
        let subject: JSONObject =
            switch keys {
            case .key(let key): ["key": key.cutForDisplay]
            case .span(let from, let before): ["start": from.cutForDisplay, "end": before?.cutForDisplay]
            }
        let operand: JSONObject =
            switch target {
            case .value(.data(let data)): ["data": data.cutForDisplay]
            case .value(.list(let items)): ["items": items.count]
            case .version(let number): ["version": number]
            case .created(let number): ["created": number]
            case .modified(let number): ["modified": number]
            case .lease(let number): ["lease": number]
            }
        return subject + ["relation": relation.name] + operand
    }
}

extension Wire.LoggedDelta {
    fileprivate var logged: JSONObject { ["key": key.cutForDisplay, "base_revision": baseRevision, "value_size": valueSize] }
}

extension LeaseChange {
    fileprivate var logged: JSONObject {
        switch self {
        case .grant(let id, let ttlMs): ["type": "GRANT", "ids": [id], "ttl_ms": ttlMs]
        case .revoke(let id): ["type": "REVOKE", "ids": [id]]
        case .end(let ids): ["type": "END", "ids": Array(ids.prefix(shownOperations))]
        }
    }
}

extension Operation {
    /// What it does, to which key, with what; `size` when the value was cut.
    fileprivate var logged: JSONObject {
        var fields: JSONObject = ["operation": name, "key": key?.cutForDisplay]
        // Of a transaction within another, only how many operations it has.
        if case .transact(let transaction) = self { fields += ["items": transaction.operations.count + transaction.otherwise.count] }
        func show(_ bytes: Bytes, as name: String) {
            fields += [name: bytes.cutForDisplay, "size": bytes.count > shownBytes ? bytes.count : nil]
        }
        for (name, argument) in arguments {
            switch argument {
            case .bytes(let bytes): show(bytes, as: name)
            case .value(.data(let data)): show(data, as: "data")
            case .value(.list(let items)):
                var room = shownBytes
                let shown = items.prefix { item in
                    room -= item.count + 1
                    return room >= 0
                }
                fields += ["items": items.count, "list": shown]
            case .unsigned(let number): fields += [name: number]
            case .signed(let number): fields += [name: number]
            case .flag: fields += [name: true]
            }
        }
        return fields
    }
}

extension Bytes {
    fileprivate var cutForDisplay: Bytes { cut(to: shownBytes) }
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
        case .mirror: "MIRROR"
        case .auth: "AUTH"
        case .settings: "SETTINGS"
        case .prefixQuota: "PREFIX_QUOTA"
        case .leaseCheckpoint: "LEASE_CHECKPOINT"
        default: "UNKNOWN"
        }
    }
}
