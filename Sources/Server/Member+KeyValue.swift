import Base
import GRPC
import Keyspace
import Node
import Replica
import Wire

// The KV service (proto/swiftwater/v1/kv.proto): a request is decoded straight from the read buffer and waits in the
// turn; the answer is encoded when the replica gives it.
extension Member {
    func registerKeyValueService() {
        server.register(reading: Wire.Path.kvPing) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodePing(message)
            call.reply(codec.encode(.pong, revision: 0))
        }
        register(read: Wire.Path.kvGet) { (codec, span) throws(Wire.DecodeFailure) in try codec.decodeGet(span) }
        register(read: Wire.Path.kvStrlen) { (codec, span) throws(Wire.DecodeFailure) in try codec.decodeStrlen(span) }
        register(write: Wire.Path.kvSet) { (codec, span) throws(Wire.DecodeFailure) in try codec.decodeSet(span) }
        register(write: Wire.Path.kvDelete) { (codec, span) throws(Wire.DecodeFailure) in try codec.decodeDelete(span) }
        register(write: Wire.Path.kvAppend) { (codec, span) throws(Wire.DecodeFailure) in try codec.decodeAppend(span) }
        server.register(reading: Wire.Path.kvTransact) { [unowned self] call, message throws(Wire.DecodeFailure) in
            transact(call, try codec.decodeTransact(message))
        }
        server.register(reading: Wire.Path.kvKeys) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeKeys(message)
            guard let scan = KeyScan(request.operation) else { preconditionFailure("Keys decodes to keys") }
            list(.names, scan, request.consistency, for: call)
        }
        server.register(reading: Wire.Path.kvRange) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeRange(message)
            let scan = KeyScan(request.keys, startAfter: request.after, limit: request.limit, at: request.revision)
            list(.range(request.content), scan, request.consistency, for: call)
        }
        registerWatch()
    }

    private func register(
        read path: String,
        _ decode: @escaping @Sendable (Wire.Codec, RawSpan) throws(Wire.DecodeFailure) -> Wire.ReadRequest
    ) {
        server.register(reading: path) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try decode(codec, message)
            read(.single(request.operation), request.consistency.freshness, for: call)
        }
    }

    private func register(
        write path: String,
        _ decode: @escaping @Sendable (Wire.Codec, RawSpan) throws(Wire.DecodeFailure) -> Wire.WriteRequest
    ) {
        server.register(reading: path) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try decode(codec, message)
            if let body = write(call, request.command, request.requestID) { ask(write: body, by: call, for: .unary(call)) }
        }
    }

    private func transact(_ call: ServerCall, _ request: Wire.TransactRequest) {
        let command = Command.transaction(request.transaction)
        if command.isReadOnly {
            read(command, .linearizable, for: call)
        } else if let body = write(call, command.encode(), request.requestID) {
            ask(write: body, command, by: call, for: .unary(call))
        }
    }

    private func read(_ command: Command, _ freshness: Freshness, for call: ServerCall) {
        ask(reading: command, freshness, by: call, for: .read(call, command, freshness))
    }

    /// Answers a read. A client that asked for more than it reads gets the rest as it reads: what was found is not kept for it, but
    /// looked up again.
    func reply(to call: ServerCall, _ command: Command, _ freshness: Freshness, _ answer: Answer) {
        // A costly read is done as a local one, but only a read that was asked so tells its age.
        if call.hasRoom(for: answer.result) { return reply(to: call, answer.result, freshness == .local ? answer.age : nil) }
        call.whenRoom { [unowned self] in read(command, freshness, for: call) }
    }

    /// With a request id it is applied once, however often it is sent (dissertation 6.3). Nil: the call was refused.
    private func write(_ call: ServerCall, _ command: Bytes, _ id: Wire.RequestID?) -> Request.Body? {
        if let id, id.sessionID == 0 || id.sequence == 0 {
            call.fail(
                Status(.invalidArgument, "a request_id has a session_id from OpenSession, and a sequence from 1 on"),
                trailers: .notApplied)
            return nil
        }
        return .write(command, session: id?.sessionID ?? 0, sequence: id?.sequence ?? 0, awaited: id?.lowestAwaited ?? 0)
    }

    private func list(_ content: KeyStream.Content, _ scan: KeyScan, _ consistency: Wire.Consistency, for call: ServerCall) {
        let stream = KeyStream(call, of: self, content, scan: scan)
        ask(.freeze(consistency.freshness, for: .read(scan.keys)), by: call, for: .keys(stream))
    }

    /// Answers one call of the KV service.
    func reply(to call: ServerCall, _ result: Answer.Result, _ age: LocalAge?) {
        guard !call.isClosed else { return }
        switch result.outcome {
        case .success(let outcome):
            switch (outcome.result, call.method == .transact) {
            case (.single(let result), false): call.reply(codec.encode(result, revision: outcome.revision, header: age?.header))
            case (.transaction(let results, let succeeded), true):
                call.reply(codec.encode(.transaction(results, succeeded: succeeded), revision: outcome.revision))
            case (.compacted(let compacted), _): call.reply(codec.encodeCompacted(revision: outcome.revision, compacted: compacted))
            // Another member may have answered.
            case (.single, true), (.transaction, false), (.none, _), (.session, _), (.lease, _): call.fail(Failure.otherRequest)
            case (.failed(let failed), let inTransaction):
                let failure = failed.refusal(inTransaction: inTransaction)
                guard case .sessionExpired = failed.reason else { return call.fail(failure) }
                call.fail(Status(failure), trailers: .sessionExpired)
            }
        case .failure(let failure):
            call.fail(failure)
        }
    }
}

extension LocalAge {
    public var header: Wire.ResponseHeader {
        Wire.ResponseHeader(
            appliedIndex: appliedIndex, leaderHeardMs: leaderHeard.map { $0.nanoseconds / 1_000_000 })
    }
}

extension Wire.Consistency {
    var freshness: Freshness {
        switch self {
        case .linearizable: .linearizable
        case .lease: .lease
        case .local: .local
        }
    }
}
