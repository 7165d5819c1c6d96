import Base
import Keyspace
import Server
import Wire

extension OperationResult {
    /// The response to one operation. `revision` is the log entry's.
    func fields(revision: UInt64) -> JSONObject {
        switch self {
        case .pong: ["message": "PONG"]
        // The key is missing, or its creation is not known.
        case .value(let value, let modified, 0, _, _): ["value": value, "revision": modified]
        case .value(let value, let modified, let created, let version, let lease):
            ["value": value, "revision": modified, "created": created, "version": version, "lease": lease == 0 ? nil : lease]
        case .set, .put: ["revision": revision]
        case .length(let length): ["length": length]
        case .deleted(let previous): ["previous": previous, "revision": revision]
        case .appended(let length): ["length": length, "revision": revision]
        case .incremented(let sum): ["value": sum, "revision": revision]
        case .queue(let result): result.fields + ["revision": revision]
        case .keys(let keys): ["keys": keys]
        case .transaction(let results, let succeeded):
            [
                "succeeded": succeeded, "revision": revision,
                "results": JSONOutput.each(results) { [$0.name: $0.fields(revision: revision)] as JSONObject },
            ]
        case .rangeDeleted(let page): ["count": page.count, "revision": revision]
        case .range(let page): ["entries": JSONOutput.entries(page.entries, withValues: true), "count": page.count, "more": page.hasMore]
        }
    }

    /// The memory that it keeps alive until its response is sent.
    var heldBytes: Int {
        switch self {
        case .pong, .set, .length, .appended, .rangeDeleted, .put, .incremented: 0
        case .queue(let result): result.size
        case .range(let page): page.entries.reduce(0) { $0 + MemoryLayout<KeyEntry>.stride + $1.key.count + $1.valueSize }
        case .value(let value, _, _, _, _), .deleted(let value): value?.size ?? 0
        case .keys(let keys): keys.reduce(0) { $0 + MemoryLayout<Bytes>.stride + $1.count }
        case .transaction(let results, _): results.reduce(0) { $0 + MemoryLayout<Self>.stride + $1.heldBytes }
        }
    }
}

extension Wire.ResponseHeader: JSONWritable {
    /// How old a local read may be.
    var json: JSONOutput { .object(["applied_index": appliedIndex, "leader_heard_ms": leaderHeardMs]) }
}
