import Keyspace
import Base
import FoundationEssentials
import GRPC
import Server
import Wire

/// etcd's JSON gateway: its services' calls, each under a path of its own, with JSON in the place of messages. They are made on the member's
/// own services by gRPC, so that JSON and gRPC cannot differ.
struct EtcdAPI: Sendable {
    private let schema = Schema(files: "etcd/")
    private let limits: GatewayLimits
    private let traffic: Traffic

    init(_ limits: GatewayLimits, _ traffic: Traffic) {
        self.limits = limits
        self.traffic = traffic
    }

    /// What etcd 3.5, 3.4 and 3.3 put before a call's path. Clients try one after the other.
    static let prefixes = ["/v3/", "/v3beta/", "/v3alpha/"]

    func answer(_ path: String, _ asked: Asked, _ member: Member) async throws -> Reply {
        guard let call = schema.calls[path] else { return Self.notFound }
        let messages: [Bytes]
        do {
            messages = try await WorkThreads.read(asked.body) { try self.messages(in: asked.body, for: call) }
        } catch let bad as BadRequest {
            return Self.refusal(Status(.invalidArgument, bad.message))
        }
        // The body is all that the client will say. Without a watch in it, it would wait for ever.
        if path == "/etcdserverpb.Watch/Watch", try !Wire.Codec().createsEtcdWatch(messages) {
            return Self.refusal(Status(.invalidArgument, "the body has no create_request"), inStream: true)
        }
        let waits = call.answersInStream || Self.waiting.contains(path)
        let host = asked.client.host
        let patience = Self.deleting.contains(path) ? limits.deletionPatience : limits.patience
        let stream = await member.open(path, messages, within: waits ? nil : patience, needsLeader: asked.needsLeader) { [traffic] in
            traffic.room(for: $0, to: host)
        }
        // A half-close cancels these calls. A keep-alive is short, so it is still answered.
        if waits, path != "/etcdserverpb.Lease/LeaseKeepAlive" { asked.whenGone { Task { await member.end(stream) } } }
        guard await member.hasNext(stream) else { return Self.refusal(stream.status, inStream: call.answersInStream) }
        guard call.answersInStream else {
            await member.end(stream)
            return try await nextAnswer(of: stream, member) { try response($0, to: call) } ?? Self.refusal(stream.status)
        }
        var reply = Reply(200, contentType: "application/json")
        reply.stream = ReplyStream {
            await member.end(stream)
        } run: { write in
            var lines = EtcdResultLines()
            while let text = try await nextAnswer(of: stream, member, { lines.add(try schema.json($0, as: call.answer)) }) {
                try await send(text, to: host, write)
            }
            if lines.isWithinLine { try await write(Data("\n".utf8)) }
            if !stream.status.isOK { try await send(Self.line(Self.streamError(stream.status)), to: host, write) }
        }
        return reply
    }

    private func nextAnswer<Made: Sendable>(of stream: OwnStream, _ member: Member, _ encode: (Bytes) throws -> Made) async throws -> Made?
    {
        guard let message = await member.next(stream) else { return nil }
        defer { withExtendedLifetime(message.room) {} }
        return try await WorkThreads.run(weight: message.bytes.count) { try encode(message.bytes) }
    }

    /// Stops as soon as the text is too long to be sent.
    private func response(_ message: Bytes, to call: Schema.Call) throws -> Reply {
        let most = limits.answerBytesHeld.ofHost
        var body = Data(capacity: message.count / 2 * 3)
        do {
            try schema.writeJSON(message, as: call.answer) { piece in
                guard body.count + piece.utf8.count <= most else { throw NoRoom() }
                body.append(contentsOf: piece.utf8)
            }
        } catch is NoRoom {
            return Self.refusal(
                Status(
                    .resourceExhausted, "the request was executed, but its response exceeds \(most) bytes of JSON: set a limit, or use gRPC"
                ))
        }
        return Self.json(200, body)
    }

    private static let streamBodyBytes = 1 << 20
    private static let streamObjects = 4_000

    private static let deleting: Set<String> = ["/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn", "/etcdserverpb.Lease/LeaseRevoke"]

    /// Their answers come when somebody else has done something.
    private static let waiting: Set<String> = ["/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"]

    /// One JSON object for each message; none at all is an empty message.
    private func messages(in body: Data, for call: Schema.Call) throws(BadRequest) -> [Bytes] {
        // All its messages reach the member's loop at once.
        guard
            !call.asksInStream || body.count <= Self.streamBodyBytes && body.count(where: { $0 == UInt8(ascii: "{") }) <= Self.streamObjects
        else {
            throw BadRequest("a stream's requests have at most \(Self.streamBodyBytes) bytes and \(Self.streamObjects) objects together")
        }
        try JSONCheck.run(body)
        do {
            // A value beyond `streamObjects` is no object: it is read in order to be refused.
            var values = try JSONText.all(in: Bytes(body), atMost: call.asksInStream ? Self.streamObjects + 1 : 1)
            if !call.asksInStream, values.isEmpty { values = [.object([])] }
            return try values.map { try schema.message($0, as: call.request) }
        } catch let failure as JSONText.Failure {
            throw BadRequest("the body is not JSON: \(failure)")
        } catch let mismatch as Schema.Mismatch {
            throw BadRequest(mismatch.message)
        } catch {
            throw BadRequest("\(error)")
        }
    }

    private static func line(_ value: JSONText) -> Data { Data("\(value.text)\n".utf8) }

    private func send(_ line: Data, to host: Substring, _ write: (Data) async throws -> Void) async throws {
        // Held until it is sent.
        guard let room = traffic.room(for: line.count, to: host) else { throw NoRoom() }
        try await write(line)
        withExtendedLifetime(room) {}
    }

    private struct NoRoom: Error {}

    // MARK: Answers

    private static func json(_ status: Int, _ body: Data) -> Reply { Reply(status, contentType: "application/json", body: body) }

    static var notFound: Reply { refusal(Status(.notFound, "Not Found")) }

    /// The code with which etcd refuses a message beyond its gRPC limit.
    static func bodyTooLarge(_ limit: Int) -> Reply {
        refusal(Status(.resourceExhausted, "grpc: received message larger than max (a body of \(limit) bytes; see --max-request-size)"))
    }

    static func refusal(of failure: Failure) -> Reply { refusal(Status(etcd: failure)) }

    private static func refusal(_ status: Status, inStream: Bool = false) -> Reply {
        var status = status
        // The deadline was ours: in etcd it is the server's.
        if status.code == .deadlineExceeded { status = Status(.unavailable, "etcdserver: request timed out") }
        let message = JSONText.string(status.message)
        let body = JSONText.object([("error", message), ("code", .unsigned(UInt64(status.code.rawValue))), ("message", message)])
        var reply = json(status.code.httpStatus, Data((inStream ? streamError(status) : body).text.utf8))
        reply.outcome = status.countedCode.name
        return reply
    }

    /// Has the fields of both etcd 3.5 and 3.6: clients read one set or the other.
    private static func streamError(_ status: Status) -> JSONText {
        let error: [(String, JSONText)] = [
            ("grpc_code", .unsigned(UInt64(status.code.rawValue))), ("http_code", .unsigned(UInt64(status.code.httpStatus))),
            ("code", .unsigned(UInt64(status.code.rawValue))), ("message", .string(status.message)),
        ]
        return .object([("error", .object(error))])
    }
}

extension StatusCode {
    /// As grpc-gateway has it, which etcd uses.
    fileprivate var httpStatus: Int {
        switch self {
        case .ok: 200
        case .cancelled: 408
        case .invalidArgument, .failedPrecondition, .outOfRange: 400
        case .unauthenticated: 401
        case .permissionDenied: 403
        case .notFound: 404
        case .alreadyExists, .aborted: 409
        case .resourceExhausted: 429
        case .unimplemented: 501
        case .unavailable: 503
        case .deadlineExceeded: 504
        case .unknown, .internal, .dataLoss: 500
        }
    }
}
