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
        if case .queue(let operation) = request.operation { return QueueAPI.run(call, .init(operation, requestID: request.requestID)) }
        let isWrite = !request.operation.isReadOnly
        let limit = Command.single(request.operation).isTransaction ? GatewayLimits.resultBytes(for: call.store.options) : .max
        execute(request, call) { call.respond($0, holding: $1.heldBytes, hasWritten: isWrite, limit: limit) }
    }

    /// Runs any request but a ping or a listing.
    static func execute(_ request: JSONRequest, _ call: Call, then: @escaping (_ body: JSONObject, OperationResult) -> Void) {
        let command = Command.single(request.operation)
        func respond(_ outcome: Outcome, _ header: Wire.ResponseHeader?) {
            let result: OperationResult
            switch (outcome.result, command.isTransaction) {
            case (.single(let single), false): result = single
            case (.transaction(let results, let succeeded), true): result = .transaction(results, succeeded: succeeded)
            default: return call.fail(.otherRequest)
            }
            let body = result.fields(revision: outcome.revision)
            then(header.map { body + ["header": $0] } ?? body, result)
        }
        if !request.wantsValue {
            call.store.readWithoutValue(call, request.operation, request.freshness) {
                respond(Outcome(revision: 0, result: .single($0)), $1?.header)
            }
        } else if command.isReadOnly {
            call.store.read(call, command, request.freshness) { respond($0, $1?.header) }
        } else {
            call.store.write(call, command, id: request.requestID) { respond($0, nil) }
        }
    }
}
