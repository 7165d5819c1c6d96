import Base
import GRPC
import Server

// Errors as etcd's JSON gateway writes them.
extension Reply {
    static let etcdNotFound = etcdError(Status(.notFound, "Not Found"))

    static func etcdError(_ status: Status, inStream: Bool = false) -> Reply {
        // The deadline was ours: in etcd it is the server's.
        let status = status.code == .deadlineExceeded ? EtcdStatus.timedOut : status
        let message = JSONText.string(status.message)
        let plain = JSONText.object([("error", message), ("code", .unsigned(UInt64(status.code.rawValue))), ("message", message)])
        let body = Bytes(utf8: (inStream ? etcdStreamError(status) : plain).text)
        return Reply(status.code.httpStatus, contentType: jsonType, body: body, cause: status.countedCode)
    }

    /// Has the fields of both etcd 3.5 and 3.6: clients read one set or the other.
    static func etcdStreamError(_ status: Status) -> JSONText {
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
