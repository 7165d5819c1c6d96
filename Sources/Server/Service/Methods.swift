import GRPC
import Wire

/// The handlers of client RPCs by gRPC path. gRPC serves all of them, and etcd's JSON routes run the same ones.
public final class Methods {
    public typealias Unary = (Call, RawSpan) throws(Wire.DecodeFailure) -> Void

    public enum Handler {
        /// Gets the one request, and may send any number of responses. The transport fails the call with a thrown error.
        case unary(Unary)
        /// Sets `onMessage` and `onHalfClose` of the call's exchange.
        case stream((Call) -> Void)
    }

    public struct Method {
        public let dialect: Dialect
        /// Nil: the member's limit.
        public let maxMessageBytes: Int?
        public let handler: Handler
    }

    public private(set) var all: [String: Method] = [:]

    public init() {}

    public func unary(_ path: String, _ dialect: Dialect = .native, maxMessageBytes: Int? = nil, _ handler: @escaping Unary) {
        all[path] = Method(dialect: dialect, maxMessageBytes: maxMessageBytes, handler: .unary(handler))
    }

    public func stream(_ path: String, _ dialect: Dialect = .native, maxMessageBytes: Int, _ handler: @escaping (Call) -> Void) {
        all[path] = Method(dialect: dialect, maxMessageBytes: maxMessageBytes, handler: .stream(handler))
    }
}
