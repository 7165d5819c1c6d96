import Server
import FoundationEssentials
import GRPC
import Keyspace
import Replica

/// What a request is answered with, before it is HTTP.
struct Reply: Sendable {
    var status: Int
    var contentType: String?
    var body = Data()
    var headers: [(name: String, value: String)] = []
    /// Whether a write has been done, which a refusal to send its answer must not hide.
    var isApplied = false
    /// The body was not encoded, because its client seems to have gone.
    var isSkipped = false
    /// It has no body, as too many results wait to be encoded. `Responder` sends a refusal in its place.
    var lacksRoom = false
    /// For the audit trail: the name of a status code of gRPC's, where the reply was made from one.
    var outcome: String?
    /// Instead of a body.
    var stream: ReplyStream?
    /// Taken until the stream ends.
    var place: Shares.Place?

    init(_ status: Int, contentType: String? = nil, body: Data = Data(), headers: [(name: String, value: String)] = []) {
        self.status = status
        self.contentType = contentType
        self.body = body
        self.headers = headers
    }

    static func text(_ status: Int, _ text: String) -> Reply {
        Reply(status, contentType: "text/plain; charset=utf-8", body: Data(text.utf8))
    }

    static func json(_ status: Int, _ value: some Encodable) -> Reply {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        do {
            return Reply(status, contentType: "application/json", body: try encoder.encode(value))
        } catch {
            preconditionFailure("an answer of ours is no JSON: \(error)")
        }
    }

    /// A 200 that may take long to encode; see `WorkThreads.run`.
    static func json(weight: Int, _ value: @autoclosure () -> some Encodable) async -> Reply {
        guard let room = WorkThreads.room(for: weight) else {
            var refused = Reply(200)
            refused.lacksRoom = true
            return refused
        }
        defer { withExtendedLifetime(room) {} }
        if let reply = await WorkThreads.run(weight: weight, { json(200, value()) }) { return reply }
        var skipped = Reply(200)
        skipped.isSkipped = true
        return skipped
    }

    /// A refusal in the words of `/v1`.
    static func refusal(_ failure: Failure) -> Reply {
        var reply = json(
            failure.httpStatus,
            ErrorBody(code: failure.code.name, message: failure.message, not_applied: failure.notApplied))
        reply.outcome = failure.code.name
        if reply.status == 401 { reply.headers.append(("WWW-Authenticate", "Bearer")) }
        return reply.retriable
    }

    static func invalid(_ message: String) -> Reply {
        refusal(Failure(.invalidArgument, message))
    }

    static func unimplemented(_ message: String) -> Reply {
        json(501, ErrorBody(code: "UNIMPLEMENTED", message: message, not_applied: true))
    }

    /// An order of the laboratory's without its token.
    static let locked: Reply = {
        var reply = json(
            401,
            ErrorBody(
                code: "UNAUTHENTICATED", message: "this needs the token that `swiftwater up` printed with the dashboard's address",
                not_applied: true))
        reply.headers.append(("WWW-Authenticate", "Bearer"))
        return reply
    }()

    /// Its status in gRPC's terms, so that metrics have one set of codes.
    var code: StatusCode {
        if let outcome, let code = StatusCode.allCases.first(where: { $0.name == outcome }) { return code }
        return switch status {
        case ..<400: .ok
        case 401: .unauthenticated
        case 403: .permissionDenied
        case 404: .notFound
        case 409: .failedPrecondition
        case 413, 429: .resourceExhausted
        case 501: .unimplemented
        case 500...: .unavailable
        default: .invalidArgument
        }
    }

    /// A 503 says when to try again.
    var retriable: Reply {
        guard status == 503 || status == 429 else { return self }
        var reply = self
        reply.headers.append(("Retry-After", "1"))
        return reply
    }
}

/// The body of an answer that goes on, such as a watch.
final class ReplyStream: Sendable {
    /// Writes until there is nothing more to say. Throws when the client is gone.
    let run: @Sendable (_ write: (Data) async throws -> Void) async throws -> Void
    private let release: @Sendable () async -> Void

    /// `release` gives back what the member holds for the stream. It is always called, but `run` is not: the client may leave before
    /// the answer's head is written.
    init(
        release: @escaping @Sendable () async -> Void, run: @escaping @Sendable (_ write: (Data) async throws -> Void) async throws -> Void
    ) {
        self.release = release
        self.run = run
    }

    deinit { Task { [release] in await release() } }
}

private struct ErrorBody: Encodable {
    var code: String
    var message: String
    var not_applied: Bool
}

extension Failure {
    /// What goes by itself when others are done.
    private static let passing: [Failure] = [.tooManyWaiting, .unread, .appliedButUnread, .overQuota, .tooManyAttempts]

    /// A value that is too large differs from too many requests at a time, though gRPC has one code for both.
    var httpStatus: Int {
        switch code {
        case .invalidArgument: 400
        case .unauthenticated: 401
        case .permissionDenied: 403
        // What is asked is right, but for the store as it is now.
        case .failedPrecondition, .outOfRange, .notFound, .alreadyExists: 409
        case .resourceExhausted: Self.passing.contains(self) ? 429 : [.diskFull, .disksFull, .noSpace].contains(self) ? 503 : 413
        case .unavailable, .unknown, .deadlineExceeded: 503
        }
    }
}

extension Failure.Code {
    var name: String {
        switch self {
        case .unknown: "UNKNOWN"
        case .invalidArgument: "INVALID_ARGUMENT"
        case .deadlineExceeded: "DEADLINE_EXCEEDED"
        case .notFound: "NOT_FOUND"
        case .alreadyExists: "ALREADY_EXISTS"
        case .resourceExhausted: "RESOURCE_EXHAUSTED"
        case .failedPrecondition: "FAILED_PRECONDITION"
        case .permissionDenied: "PERMISSION_DENIED"
        case .unauthenticated: "UNAUTHENTICATED"
        case .outOfRange: "OUT_OF_RANGE"
        case .unavailable: "UNAVAILABLE"
        }
    }
}
