public import Base

/// How a call ended: the numbers of `grpc-status` (https://grpc.github.io/grpc/core/md_doc_statuscodes.html).
public enum StatusCode: UInt8, Sendable, CaseIterable {
    case ok = 0
    case cancelled = 1
    case unknown = 2
    case invalidArgument = 3
    case deadlineExceeded = 4
    case notFound = 5
    case alreadyExists = 6
    case permissionDenied = 7
    case resourceExhausted = 8
    case failedPrecondition = 9
    case aborted = 10
    case outOfRange = 11
    case unimplemented = 12
    case `internal` = 13
    case unavailable = 14
    case dataLoss = 15
    case unauthenticated = 16

    /// The name in the specification, as people know it from other gRPC libraries.
    public var name: String { Self.names[Int(rawValue)] }

    private static let names = [
        "OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS",
        "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE",
        "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
    ]

    /// What a client makes of an answer without `grpc-status`, from its HTTP status
    /// (https://github.com/grpc/grpc/blob/master/doc/http-grpc-status-mapping.md).
    static func fromHTTP(status: Int) -> StatusCode {
        switch status {
        case 400: .internal
        case 401: .unauthenticated
        case 403: .permissionDenied
        case 404: .unimplemented
        case 429, 502, 503, 504: .unavailable
        default: .unknown
        }
    }
}

/// The end of a call: a code and a reason for programs, and a message that a person can act on.
public struct Status: Sendable, Equatable, Error, CustomStringConvertible {
    public var code: StatusCode
    /// Travels in the trailer `swiftwater-reason`.
    public var reason: ErrorReason
    public var message: String

    @inlinable
    public init(_ code: StatusCode, _ message: String = "") { self.init(code, message, reason: .other) }

    @inlinable
    public init(_ code: StatusCode, _ message: String, reason: ErrorReason) {
        (self.code, self.reason, self.message) = (code, reason, message)
    }

    /// Ignores the reason, because programs compare a status with one that they make from a code and a message.
    public static func == (left: Status, right: Status) -> Bool { (left.code, left.message) == (right.code, right.message) }

    public static let ok = Status(.ok)

    @inlinable public var isOK: Bool { code == .ok }

    public var description: String { message.isEmpty ? code.name : "\(code.name): \(message)" }
}

/// The encoding of `grpc-message`: UTF-8 in which everything but printable ASCII, and the percent sign, is
/// written as %XX (gRPC over HTTP/2, "Responses").
enum PercentEncoding {
    /// Messages are cut at this many bytes: a header list has a limit, and a status must always fit in it.
    static let maxMessageBytes = 2048

    static func encode(_ message: String) -> Bytes {
        Bytes(message.utf8.prefix(maxMessageBytes)).percentEncoded { 0x20...0x7e ~= $0 }
    }

    /// A broken escape stands for itself, and broken UTF-8 is repaired: an unreadable message must not hide its status.
    static func decode(_ bytes: UnsafeRawBufferPointer) -> String {
        guard bytes.contains(UInt8(ascii: "%")) else { return String(decoding: bytes, as: UTF8.self) }
        return String(decoding: Bytes(copying: bytes).percentDecoded.bytes.array, as: UTF8.self)
    }
}

extension Status {
    public static let noSuchMethod = Status(.unimplemented, "unknown method")
}
