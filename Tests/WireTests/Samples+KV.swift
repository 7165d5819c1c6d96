import Base
import Keyspace
import Wire

/// Foundation has an Operation of its own.
typealias KeyOperation = Operation

extension Random {
    /// A request of KV, as a client writes it and a member reads it.
    mutating func request(_ codec: Wire.Codec) -> Sample {
        let operation = operation()
        let type = "\(titled(name(operation)))Request"
        if operation.isReadOnly {
            let consistency = pick([Wire.Consistency.linearizable, .lease, .local])
            let fields: [String: Any] = operation == .ping ? [:] : ["consistency": consistency.rawValue]
            return Sample(
                type, codec.encodeRequest(operation, consistency: consistency), merged(json(operation), fields)
            ) { bytes in
                let expected = Wire.ReadRequest(operation: operation, consistency: consistency)
                switch name(operation) {
                case "ping":
                    try decoding(bytes, codec.decodePing)
                    return true
                case "get": return try decoding(bytes, codec.decodeGet) == expected
                case "strlen": return try decoding(bytes, codec.decodeStrlen) == expected
                default: return try decoding(bytes, codec.decodeKeys) == expected
                }
            }
        }
        let requestID = requestID(isClients: true)
        return Sample(
            type, codec.encodeRequest(operation, requestID: requestID), merged(json(operation), json(requestID))
        ) { bytes in
            let expected = Wire.WriteRequest(command: Command.single(operation).encode(), requestID: requestID)
            switch operation {
            case .set, .setLeased: return try decoding(bytes, codec.decodeSet) == expected
            case .delete: return try decoding(bytes, codec.decodeDelete) == expected
            case .increment: return try decoding(bytes, codec.decodeIncrement) == expected
            default: return try decoding(bytes, codec.decodeAppend) == expected
            }
        }
    }

    /// A response of KV, as a member writes it and a client reads it.
    mutating func response(_ codec: Wire.Codec) -> Sample {
        let result = result()
        let revision = revision()
        if case .keys(let keys) = result {
            let fields = merged(json(result, 0), ["revision": json(revision)])
            return Sample("KeysResponse", codec.encodeKeys(keys, revision: revision), fields) { bytes in
                try decoding(bytes, codec.decodeKeysResponse) == (keys, revision)
            }
        }
        return Sample(
            "\(titled(name(result)))Response", codec.encode(result, revision: revision), json(result, revision)
        ) { bytes in
            let (question, own): (KeyOperation, UInt64) =
                switch result {
                case .pong: (.ping, 0)
                case .value: (.get(key: "k"), 0)
                case .set: (.set(key: "k", value: .data("v")), revision)
                case .length: (.strlen(key: "k"), 0)
                case .deleted: (.delete(key: "k"), revision)
                case .appended: (.append(key: "k", suffix: "v"), revision)
                case .incremented: (.increment(KeyIncrement("k")), revision)
                case .queue: preconditionFailure("a queue has samples of its own")
                case .keys: (.keys(prefix: "", startAfter: "", limit: 0), 0)
                case .transaction: (.transact([]), revision)
                case .range: (.range(RangeQuery(.key("k"))), 0)
                case .rangeDeleted: (.deleteRange(.key("k")), revision)
                case .put: (.put(KeyPut("k", .data("v"))), revision)
                }
            return try decoding(bytes) { span throws(Wire.DecodeFailure) in
                try codec.decodeResponse(to: question, span)
            } == Outcome(revision: own, result: .single(result))
        }
    }

    mutating func transactRequest(_ codec: Wire.Codec) -> Sample {
        let transaction = transaction()
        let requestID = requestID(isClients: true)
        return Sample(
            "TransactRequest", codec.encodeRequest(.transact(transaction), requestID: requestID),
            merged(json(transaction), json(requestID))
        ) { bytes in
            try decoding(bytes, codec.decodeTransact) == Wire.TransactRequest(transaction, requestID: requestID)
        }
    }

    mutating func transactResponse(_ codec: Wire.Codec) -> Sample {
        let result = OperationResult.transaction(results(), succeeded: bool())
        let revision = revision()
        return Sample("TransactResponse", codec.encode(result, revision: revision), json(result, revision)) { bytes in
            try decoding(bytes) { span throws(Wire.DecodeFailure) in try codec.decodeResponse(to: .transact([]), span) }
                == Outcome(revision: revision, result: .single(result))
        }
    }
}

extension Random {
    mutating func watchRequest(_ codec: Wire.Codec) -> Sample {
        let (keys, name): (KeyRange, [String: Any])
        if bool() {
            let key = key()
            (keys, name) = (.key(key), ["key": json(key)])
        } else {
            let (start, end) = (data(), bool() ? nil : key())
            (keys, name) = (.span(from: start, before: end), ["span": ["start": json(start), "end": json(end ?? "")]])
        }
        let request = Wire.WatchRequest(keys, from: revision(), wantsBefore: bool(), only: pick([nil, .set, .delete]))
        let only = request.only.map { $0 == .set ? "SETS" : "DELETES" } ?? "ALL"
        return Sample(
            "WatchRequest", codec.encode(request),
            merged(name, ["only": only, "from_revision": json(request.from), "with_previous": request.wantsBefore])
        ) { try decoding($0, codec.decodeWatch) == request }
    }

    /// No program here asks for progress, so the client's side is written and read by hand.
    mutating func progress(_ codec: Wire.Codec) -> [Sample] {
        let key = key()
        let isPrefix = bool()
        let (after, revision, change, cluster) = (number(), number(), number(), number())
        let request = Bytes(message: [.bytes(isPrefix ? 2 : 1, key)] + (after == 0 ? [] : [.number(4, after)]))
        let response = codec.encodeProgress(revision: revision, lastChange: change, cluster: ClusterID(cluster))
        let fields = ["revision": json(revision), "last_change": json(change), "cluster_id": json(cluster)]
        return [
            Sample("ProgressRequest", request, [isPrefix ? "prefix" : "key": json(key), "after_revision": json(after)]) {
                try decoding($0, codec.decodeProgress) == (isPrefix ? .prefix(key) : .key(key), after)
            },
            Sample("ProgressResponse", response, fields) {
                (try? ProtoFields(decoding: $0)).map { [1, 2, 3].map($0.number) } == [revision, change, cluster]
            },
        ]
    }

    mutating func gather(_ codec: Wire.Codec) -> [Sample] {
        let key = key()
        let revision = number()
        let error = Wire.CallError(code: 9, message: "no \(text())", trailers: ["swiftwater-reason": "notCounter"])
        let request = codec.encodeGather([Wire.GatheredMessage(.get, codec.encodeRequest(.get(key: key)))])
        let set = Wire.GatheredMessage(.set, codec.encode(.set, revision: revision))
        let trailers = [["name": "swiftwater-reason", "value": "notCounter"]]
        let results: [[String: Any]] = [
            ["set": ["revision": json(revision)]], [:], ["error": ["code": 9, "message": error.message, "trailers": trailers]],
        ]
        return [
            Sample("GatherRequest", request, ["calls": [["get": ["key": json(key)]]]]) {
                guard let call = try decoding($0, codec.decodeGather)[0], call.method == .get else { return false }
                return try decoding(call.message, codec.decodeGet).operation == .get(key: key)
            },
            Sample("GatherResponse", codec.encodeGatherResponse([.response(set), .sendAlone, .error(error)]), ["results": results]) {
                let found = try decoding($0, codec.decodeGatherResponse)
                guard case .response(let first) = found[0], found[1...] == [.sendAlone, .error(error)] else { return false }
                return try first.method == .set && ProtoFields(decoding: first.message).number(1) == revision
            },
        ]
    }

    mutating func watchResponse(_ codec: Wire.Codec) -> Sample {
        let message = Wire.WatchMessage(
            revision: revision(), changes: (0..<below(5)).map { _ in change() }, compacted: bool() ? nil : max(1, revision()),
            cluster: ClusterID(number()))
        let fields: [String: Any] = [
            "revision": json(message.revision), "changes": message.changes.map { json($0) },
            "compacted_revision": json(message.compacted ?? 0), "cluster_id": json(message.cluster.rawValue),
        ]
        return Sample("WatchResponse", codec.encode(message), fields) { try decoding($0, codec.decodeWatchResponse) == message }
    }

    mutating func change() -> KeyChange {
        let (key, revision) = (key(), revision())
        let now = KeyEntry(key: key, value: value(), created: number(), modified: revision, version: number(), lease: number())
        // Of what was before, only the value travels.
        let before = KeyEntry(key: key, value: value(), created: 0, modified: 0, version: 0)
        return KeyChange(key: key, revision: revision, now: bool() ? now : nil, before: bool() ? before : nil)
    }
}

func json(_ change: KeyChange) -> [String: Any] {
    let now: [String: Any] =
        change.now.map {
            ["value": json($0.value), "created": json($0.created), "version": json($0.version), "lease": json($0.lease)]
        } ?? ["type": "DELETE"]
    return merged(
        ["key": json(change.key), "revision": json(change.revision)], now, change.before.map { ["previous": json($0.value)] } ?? [:])
}
