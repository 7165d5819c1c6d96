#if NIO
import GRPCCore

/// The reason why a call failed. A write that throws was not applied, unless the code is ``Code/outcomeUnknown``.
public struct SwiftwaterError: Error, Hashable, CustomStringConvertible {
    public enum Code: String, Sendable {
        /// The write may have been applied, or may still be, at most once.
        case outcomeUnknown
        /// No member could serve the call in time. It is safe to repeat.
        case unavailable
        /// The client has stopped.
        case stopped
        /// A lease or a lock has ended, or could not be renewed in time.
        case lost
        /// The request can never succeed, such as one with an empty key.
        case invalidArgument
        /// The request does not fit the stored value, such as an item appended to data.
        case failedPrecondition
        /// The lease does not exist.
        case notFound
        /// The revision is compacted, or lies in the future.
        case outOfRange
        /// The request is too large, the user is over its quota, or the member is overloaded or out of disk space.
        case resourceExhausted
        /// The cluster does not know the caller.
        case unauthenticated
        /// No role of the user allows the request.
        case permissionDenied
        /// The member and this library do not understand each other, as when the servers are older than the library.
        case incompatible
    }

    public let code: Code
    /// An explanation for people.
    public let message: String
    /// Waiting cannot help, whatever the code.
    var isPermanent = false

    static let stopped = SwiftwaterError(.stopped, "the client has stopped")

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { "\(code): \(message)" }
}

extension SwiftwaterError.Code {
    init(_ code: RPCError.Code) {
        switch code {
        case .unavailable, .unknown, .deadlineExceeded, .cancelled, .aborted, .internalError, .dataLoss: self = .unavailable
        case .invalidArgument: self = .invalidArgument
        case .failedPrecondition: self = .failedPrecondition
        case .notFound: self = .notFound
        case .outOfRange: self = .outOfRange
        case .resourceExhausted: self = .resourceExhausted
        case .unauthenticated: self = .unauthenticated
        case .permissionDenied: self = .permissionDenied
        default: self = .incompatible
        }
    }
}
#endif
