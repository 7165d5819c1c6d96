import GRPC
import Keyspace
import Replica
import Wire

// How much the store remembers of its past: Compact (kv.proto) and SetHistory (cluster.proto).
extension Member {
    func registerHistoryCalls() {
        server.register(reading: Wire.Path.kvCompact) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let revision = try codec.decodeCompactRequest(message)
            call.visit?.note(compactionTo: revision)
            ask(.compact(to: revision), by: call, for: .unary(call))
        }
        server.register(reading: Wire.Path.clusterSetHistory) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let change = try codec.decodeHistoryChange(message)
            if let refusal = change.refusal { return call.fail(refusal) }
            call.visit?.note(change)
            ask(.setHistory(change), by: call, for: .unary(call))
        }
    }
}
