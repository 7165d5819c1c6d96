public import Base
import CUV
import Glibc

/// A write to a connection that the peer has reset is an error to handle, not a reason to end the process.
func ignoreBrokenPipes() { _ = ignoredBrokenPipes }

private let ignoredBrokenPipes: Void = {
    signal(SIGPIPE, SIG_IGN)
}()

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
