public import Base

/// Why a request was not done, in the words of gRPC: a code and a reason for programs, and a message that a person can act on.
public struct Failure: Error, Sendable, Hashable {
    /// The numbers are gRPC's.
    public enum Code: UInt8, Sendable {
        case unknown = 2
        case invalidArgument = 3
        case deadlineExceeded = 4
        case notFound = 5
        case alreadyExists = 6
        case permissionDenied = 7
        case resourceExhausted = 8
        case failedPrecondition = 9
        case outOfRange = 11
        case unavailable = 14
        case unauthenticated = 16
    }

    public var code: Code
    public var message: String
    /// Certain: nothing was applied, now or ever, and trying again is safe.
    public var notApplied: Bool
    public var reason: ErrorReason

    /// Certainly not applied unless something else is said, but for `.unknown`.
    public init(_ code: Code, _ message: String, notApplied: Bool? = nil, reason: ErrorReason = .other) {
        self.code = code
        self.message = message
        self.notApplied = notApplied ?? (code != .unknown)
        self.reason = reason
    }
}

/// What became of a write that a follower passed on to the leader.
public struct ForwardResult: Sendable, Equatable {
    /// `Forward.id`.
    public var id: RequestID
    public var result: Result<Outcome, Failure>

    public init(id: RequestID, result: Result<Outcome, Failure>) {
        self.id = id
        self.result = result
    }

    /// See `Outcome.size`.
    public var size: Int { if case .success(let outcome) = result { outcome.size } else { 0 } }
}
