import Base
import Consensus
import Foundation
import Keyspace
import Wire

// Values in protobuf's JSON: https://protobuf.dev/programming-guides/json. This is the second opinion on which value
// belongs in which field, so it does not go through Wire.

func json(_ number: UInt64) -> Any { String(number) }
func json(_ bytes: Bytes) -> Any { Data(bytes.array).base64EncodedString() }

func json(_ value: Value) -> [String: Any] {
    switch value {
    case .data(let data): ["data": json(data)]
    case .list(let list): ["list": ["items": list.map { $0.utf8String! }]]
    }
}

func json(_ requestID: Wire.RequestID?) -> [String: Any] {
    requestID.map {
        ["request_id": ["session_id": json($0.sessionID), "sequence": json($0.sequence), "lowest_awaited": json($0.lowestAwaited)]]
    } ?? [:]
}

/// A request without what is not the operation's own.
func json(_ operation: KeyOperation) -> [String: Any] {
    switch operation {
    case .ping: [:]
    case .get(let key), .strlen(let key), .delete(let key): ["key": json(key)]
    case .set(let key, let value): ["key": json(key), "value": json(value)]
    case .setLeased(let key, let value, let lease):
        [
            "key": json(key), "value": json(value), "lease": json(lease.grantedID ?? 0), "ttl_ms": json(lease.newTTLMs ?? 0),
            "keep_lease": lease.isKept, "may_create": lease.isKept,
        ]
    case .append(let key, let suffix): ["key": json(key), "suffix": json(suffix)]
    case .appendItem(let key, let item): ["key": json(key), "item": item.utf8String!]
    case .increment(let increment):
        merged(
            ["key": json(increment.key), "by": "\(increment.amount)", "ttl_ms": json(increment.ttlMs ?? 0)],
            increment.bounds == Int64.min...Int64.max
                ? nil : ["min": "\(increment.bounds.lowerBound)", "max": "\(increment.bounds.upperBound)"])
    case .keys(let prefix, let startAfter, let limit):
        ["prefix": json(prefix), "start_after": json(startAfter), "limit": json(limit)]
    case .queue(let operation): json(operation)
    case .transact(let transaction): json(transaction)
    case .past(let revision, let operation): merged(json(operation), ["at_revision": json(revision)])
    case .range(let query):
        merged(
            json(query.keys),
            [
                "limit": json(query.limit), "at_revision": json(query.revision), "keys_only": query.content == .keysAlone,
                "count_only": query.content == .count,
            ])
    case .deleteRange(let keys, let wantsBefore): merged(json(keys), ["with_previous": wantsBefore])
    case .put(let put):
        merged(
            ["key": json(put.key), "with_previous": put.wantsBefore], put.value.map { ["value": json($0)] } ?? ["keep_value": true],
            put.lease.map { ["lease": json($0)] } ?? ["keep_lease": true])
    }
}

func json(_ keys: KeyRange) -> [String: Any] {
    switch keys {
    case .key(let key): ["key": json(key)]
    case .span(let from, let before): ["span": ["start": json(from), "end": json(before ?? "")]]
    }
}

func json(_ entry: KeyEntry) -> [String: Any] {
    [
        "key": json(entry.key), "value": json(entry.value), "created": json(entry.created), "modified": json(entry.modified),
        "version": json(entry.version), "lease": json(entry.lease),
    ]
}

func json(_ transaction: Transaction) -> [String: Any] {
    [
        "compare": transaction.conditions.map { json($0) }, "operations": steps(transaction.operations),
        "otherwise": steps(transaction.otherwise),
    ]
}

/// Each operation under its name.
func steps(_ operations: [KeyOperation]) -> [[String: Any]] { operations.map { [name($0): json($0)] } }

func json(_ condition: Condition) -> [String: Any] {
    let relation =
        switch condition.relation {
        case .equal: "EQUAL"
        case .greater: "GREATER"
        case .less: "LESS"
        case .notEqual: "NOT_EQUAL"
        }
    let target: [String: Any] =
        switch condition.target {
        case .value(let value): ["value": json(value)]
        case .version(let number): ["version": json(number)]
        case .created(let number): ["created": json(number)]
        case .modified(let number): ["modified": json(number)]
        case .lease(let number): ["lease": json(number)]
        }
    return merged(json(condition.keys), target, ["relation": relation])
}

/// What the call for an operation is called, in lower case.
func name(_ operation: KeyOperation) -> String { operation.name == "put" ? "set" : operation.name }
func name(_ result: OperationResult) -> String { result.name }

func json(_ result: OperationResult, _ revision: UInt64) -> [String: Any] {
    switch result {
    case .pong: ["message": "PONG"]
    case .value(let value, let changed, let created, let version, let lease):
        merged(
            value.map { ["value": json($0)] },
            ["revision": json(changed), "created": json(created), "version": json(version), "lease": json(lease)])
    case .set: ["revision": json(revision)]
    case .length(let length): ["length": json(length)]
    case .deleted(let previous): merged(previous.map { ["previous": json($0)] }, ["revision": json(revision)])
    case .appended(let length): ["length": json(length), "revision": json(revision)]
    case .incremented(let sum): ["value": "\(sum)", "revision": json(revision)]
    case .queue(let result): merged(json(result), ["revision": json(revision)])
    case .keys(let keys): ["keys": keys.map { json($0) }]
    case .range(let page): ["entries": page.entries.map { json($0) }, "count": json(page.count), "more": page.hasMore]
    case .rangeDeleted(let page): ["deleted": json(page.count), "previous": page.entries.map { json($0) }]
    case .put(let before): merged(before.map { ["previous": json($0)] }, ["revision": json(revision)])
    case .transaction(let results, let succeeded):
        ["results": results.map { [name($0): json($0, revision)] }, "revision": json(revision), "succeeded": succeeded]
    }
}

func merged(_ parts: [String: Any]?...) -> [String: Any] {
    parts.reduce(into: [:]) { all, part in all.merge(part ?? [:]) { _, new in new } }
}

func json(_ header: Header) -> [String: Any] {
    [
        "cluster": json(header.cluster.rawValue), "group": json(header.group), "from": json(header.from.rawValue),
        "to": json(header.to.rawValue), "term": json(header.term.rawValue),
    ]
}

func json(_ members: [Configuration.Member]) -> [Any] {
    members.map {
        [
            "id": json($0.id.rawValue), "name": $0.name, "address": $0.address, "voter": $0.isVoter,
            "standing": name($0.standing), "priority": $0.priority,
        ] as [String: Any]
    }
}

private func name(_ standing: Configuration.Standing) -> String {
    switch standing {
    case .learner: "STANDING_LEARNER"
    case .voter: "STANDING_VOTER"
    case .joining: "STANDING_JOINING"
    }
}

func json(_ logged: PlacedConfiguration?) -> [String: Any] {
    logged.map {
        ["configuration": ["members": json($0.configuration.members), "index": json($0.index.rawValue)] as [String: Any]]
    } ?? [:]
}

func json(_ entry: Entry) -> [String: Any] {
    [
        "term": json(entry.term.rawValue), "index": json(entry.index.rawValue), "kind": entry.kind.rawValue,
        "time_ms": json(entry.timeMs), "session_id": json(entry.sessionID), "sequence": json(entry.sequence),
        "version": json(entry.version), "data": json(entry.data),
    ]
}

func titled(_ name: String) -> String { name.prefix(1).uppercased() + name.dropFirst() }
