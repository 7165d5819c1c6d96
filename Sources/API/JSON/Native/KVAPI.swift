import Base
import Keyspace
import Server
import Wire

/// `POST /v1/kv/…`: the KV service in JSON.
enum KVAPI {
    static func answer(_ name: OperationName, _ call: Call, _ body: Bytes) {
        call.decode(body, { try name.decode($0) }, then: { run($0, call) })
    }

    private static func run(_ request: JSONRequest, _ call: Call) {
        if case .ping = request.operation { return call.respond(OperationResult.pong.fields(revision: 0)) }
        if let scan = KeyScan(request.operation) { return RangeAPI.page(call, scan, .names, request.freshness) }
        let command = Command.single(request.operation)
        let (isWrite, isTransaction) = (!command.isReadOnly, command.isTransaction)
        func respond(_ outcome: Outcome, _ header: Wire.ResponseHeader?) {
            let result: OperationResult
            switch (outcome.result, isTransaction) {
            case (.single(let single), false): result = single
            case (.transaction(let results, let succeeded), true): result = .transaction(results, succeeded: succeeded)
            default: return call.fail(.otherRequest)
            }
            call.respond(
                result.fields(revision: outcome.revision) + ["header": header], holding: result.heldBytes, hasWritten: isWrite,
                limit: isTransaction ? GatewayLimits.resultBytes(for: call.store.options) : .max)
        }
        if isWrite {
            call.store.write(call, command, id: request.requestID) { respond($0, nil) }
        } else {
            call.store.read(call, command, request.freshness) { respond($0, $1?.header) }
        }
    }
}
