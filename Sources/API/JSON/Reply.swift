import Base
import GRPC
import HTTP
import Health
import Keyspace
import Server
import Wire

/// A response that is ready to send. A handler may throw one.
struct Reply: Error {
    var status: Int
    var fields: HTTPFields
    var body: Bytes
    /// The gRPC code that the reply was made from, if any.
    var cause: StatusCode?

    static let jsonType = "application/json"
    /// nginx would otherwise hold a stream's events back until its buffer is full.
    private static let unbuffered = ("X-Accel-Buffering", "no")

    static let jsonHead = Reply(200, contentType: jsonType)
    static let jsonStream = Reply(200, contentType: jsonType, fields: [unbuffered])
    static let eventStream = Reply(200, contentType: "text/event-stream", fields: [("Cache-Control", "no-store"), unbuffered])
    /// Only for metrics and the audit trail; the number is nginx's.
    static let clientHasGone = Reply(499, cause: .cancelled)

    init(_ status: Int, contentType: String? = nil, body: Bytes = Bytes(), fields: HTTPFields = [], cause: StatusCode? = nil) {
        (self.status, self.body, self.cause) = (status, body, cause)
        self.fields = contentType.map { [("Content-Type", $0)] + fields } ?? fields
    }

    /// The error of a call, as the route's API words it.
    init(_ status: Status, _ trailers: Metadata, in style: Route.Style) {
        let code = Failure.Code(rawValue: status.code.rawValue) ?? .unknown
        let failure = Failure(code, status.message, notApplied: trailers[Metadata.notAppliedName] == "1", reason: status.reason)
        switch style {
        case .etcd(let method): self = .etcdError(status, inStream: method.answersInStream)
        case .native: self = .refusal(failure, isSessionExpired: trailers[Metadata.sessionExpiredName] == "1")
        // This API has 400 for everything that the caller should not have asked.
        case .lists: self = Reply.text(failure.httpStatus == 409 ? 400 : failure.httpStatus, failure.message).retriable
        }
        if let seconds = trailers["retry-after"] { self = setting("Retry-After", seconds) }
    }

    static func text(_ status: Int, _ text: String) -> Reply {
        Reply(status, contentType: "text/plain; charset=utf-8", body: Bytes(utf8: text))
    }

    static func json(_ status: Int, _ object: JSONObject) -> Reply { Reply(status, contentType: jsonType, body: object.json.text) }

    /// A refusal in the words of `/v1`.
    static func refusal(_ failure: Failure, diagnosis: Diagnosis? = nil, isSessionExpired: Bool = false) -> Reply {
        let code = Status(failure).code
        let body: JSONObject = [
            "code": code.name, "message": failure.message, "not_applied": failure.notApplied, "reason": failure.reason.wireName,
            "session_expired": isSessionExpired ? true : nil, "diagnosis": diagnosis,
        ]
        var reply = json(failure.httpStatus, body)
        reply.cause = code
        return reply.status == 401 ? reply.setting("WWW-Authenticate", "Bearer") : reply.retriable
    }

    static func unimplemented(_ message: String) -> Reply { json(501, ["code": "UNIMPLEMENTED", "message": message, "not_applied": true]) }

    func setting(_ name: String, _ value: String) -> Reply {
        var reply = self
        reply.fields = fields.filter { $0.name != name } + [(name, value)]
        return reply
    }

    /// A 503 or 429 says when to try again.
    var retriable: Reply { status == 503 || status == 429 ? setting("Retry-After", "1") : self }

    /// For the audit trail.
    var outcome: String { cause != nil || status < 300 || status == 403 ? code.name : "HTTP \(status)" }

    /// Its status in gRPC's terms, so that metrics have one set of codes.
    var code: StatusCode {
        if let cause { return cause }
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
}

extension Failure {
    static let noAnswerInTime = Failure(
        .deadlineExceeded,
        "request timed out: if it was a write, it may have been applied; retry with the same request_id, or read first",
        notApplied: false)

    /// A value that is too large differs from too many requests at a time, though gRPC has one code for both.
    var httpStatus: Int {
        switch code {
        case .invalidArgument: 400
        case .unauthenticated: 401
        case .permissionDenied: 403
        // What is asked is right, but for the store as it is now.
        case .failedPrecondition, .outOfRange, .notFound, .alreadyExists: 409
        case .resourceExhausted: isOverload ? 429 : isOutOfSpace ? 503 : 413
        case .unavailable, .unknown, .deadlineExceeded: 503
        }
    }
}
