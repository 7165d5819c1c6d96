import Base
import FoundationEssentials
import Keyspace
import Replica
import Server
import Wire

/// `POST /v1/kv/…`: the KV service in JSON.
enum KVAPI {
    static func answer(_ name: OperationName, _ body: Data, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let request = try await JSONRequest(name, from: body)
        if case .ping = request.operation { return .json(200, JSONResult(result: .pong, revision: 0)) }
        if let scan = KeyScan(request.operation) { return await keys(scan, request.freshness, member, limits) }
        let isWrite = !request.operation.isReadOnly
        let (result, revision, age) = try await ask(request, member, limits)
        if case .transaction = result, result.jsonSize > limits.answerBytes {
            throw Failure.tooLong(limits.answerBytes, isApplied: isWrite)
        }
        var reply = await Reply.json(weight: result.weight, JSONResult(result: result, revision: revision, age: age))
        reply.isApplied = isWrite
        return reply
    }

    private static func ask(
        _ request: JSONRequest, _ member: Member, _ limits: GatewayLimits
    ) async throws(Failure) -> (OperationResult, revision: UInt64, LocalAge?) {
        let command = Command.single(request.operation)
        let id = request.requestID ?? Wire.RequestID(sessionID: 0, sequence: 0)
        let asked: LocalRequest =
            command.isReadOnly
            ? .read(command, request.freshness)
            : .write(command.encode(), session: id.sessionID, sequence: id.sequence, awaited: id.lowestAwaited)
        let answer = await member.submitted(
            asked, writing: command.isReadOnly ? nil : command, within: command.deletesRanges ? limits.deletionPatience : limits.patience)
        var isTransaction = false
        if case .transact = request.operation { isTransaction = true }
        let outcome = try answer.result.applied(inTransaction: isTransaction).get()
        switch (outcome.result, isTransaction) {
        case (.single(let result), false): return (result, outcome.revision, answer.age)
        case (.transaction(let results, let succeeded), true):
            return (.transaction(results, succeeded: succeeded), outcome.revision, answer.age)
        default: throw Failure.otherRequest
        }
    }

    /// One page of keys, of one moment of the keyspace; the next begins behind its last.
    private static func keys(
        _ scan: KeyScan, _ freshness: Freshness, _ member: Member, _ limits: GatewayLimits
    ) async -> Reply {
        let most = scan.remaining
        // One more than asked for shows whether there are more.
        var scan = KeyScan(scan.keys, startAfter: scan.after ?? Bytes(), limit: most + 1, at: scan.revision)
        let answer = await member.submitted(.freeze(freshness, for: .read(scan.keys)), within: limits.patience)
        switch answer.result.frozen {
        case .success(let keyspace):
            if let refusal = keyspace.refusal(at: scan.revision) { return .refusal(refusal) }
            var keys = keyspace.keys(&scan, maxKeys: Int(most) + 1, maxBytes: limits.pageBytes)
            var more = !scan.isFinished
            if keys.count > most {
                keys.removeLast(keys.count - Int(most))
                more = true
            }
            let revision = scan.revision == 0 ? keyspace.revision : scan.revision
            let result = OperationResult.keys(keys)
            return await .json(weight: result.weight, JSONResult(result: result, revision: revision, more: more, age: answer.age))
        case .failure(let failure):
            return .refusal(failure)
        }
    }
}

extension Failure {
    /// The results of a transaction that would be too long in JSON.
    fileprivate static func tooLong(_ limit: Int, isApplied: Bool) -> Failure {
        Failure(
            .resourceExhausted,
            "\(isApplied ? "the transaction is applied, but " : "")its results would take over \(limit) bytes in JSON: read them in parts",
            notApplied: !isApplied)
    }
}
