import Base
import Keyspace
import Server

/// How much the store remembers of its past: `/v1/kv/compact` and `/v1/cluster/set-history`.
enum HistoryAPI {
    static func compact(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: ["revision"]) { fields in
            call.store.compact(call, to: try fields.get("revision")) { call.respond(["revision": $0, "compacted": $1]) }
        }
    }

    static func set(_ call: Call, _ body: Bytes) {
        call.decode(body, fields: ["age_ms", "bytes"]) { fields in
            let change = HistoryChange(ageMs: try fields.find("age_ms"), bytes: try fields.find("bytes"))
            call.store.setHistory(call, change) { call.respond(["revision": $0, "compacted": $1]) }
        }
    }
}
