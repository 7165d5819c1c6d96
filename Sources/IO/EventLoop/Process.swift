public import Base
import Glibc

/// A write to a connection that the peer has reset is an error to handle, not a reason to end the process.
func ignoreBrokenPipes() { _ = ignoredBrokenPipes }

private let ignoredBrokenPipes: Void = {
    signal(SIGPIPE, SIG_IGN)
}()

/// How many connections of clients this process may have: what it has of file descriptors, without those that the log, the snapshots,
/// the other members and the looking up of names need. A member that cannot open its next segment dies.
public struct ConnectionBudget: Sendable, Equatable {
    /// Over gRPC.
    public let grpc: Int
    /// Over HTTP/1.1, and as many web requests over HTTP/2. Together they take up to six descriptors: the client's, two for each socket to
    /// the gateway, and one for connections that are beginning or ending (`HTTPDoor`).
    public let http: Int

    private static let reserved = 256
    private static let mostHTTP = 1024

    public init(openFiles: Int) {
        let left = max(openFiles / 4, openFiles - Self.reserved)
        http = min(Self.mostHTTP, left / 12)
        grpc = left - 6 * http
    }

    /// By the limit that holds for this process now.
    public static func ofThisProcess() -> ConnectionBudget {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return ConnectionBudget(openFiles: 1024)
        }
        return ConnectionBudget(openFiles: Int(clamping: limit.rlim_cur))
    }
}

/// How many file descriptors this process may have.
public func openFileLimit() -> Int {
    var limit = rlimit()
    return getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 ? Int(clamping: limit.rlim_cur) : 1024
}

/// Lets this process open as many files and connections as the system allows it at all. Returns the limit
/// that now holds.
@discardableResult
public func raiseOpenFileLimit() -> Int {
    var limit = rlimit()
    guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 0 }
    var raised = limit
    raised.rlim_cur = limit.rlim_max
    if setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &raised) == 0 { limit = raised }
    return Int(clamping: limit.rlim_cur)
}

/// The processor time of the calling thread. Costs a system call.
public func threadTime() -> Instant {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return Instant(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
}
