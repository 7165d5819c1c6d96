import Glibc

/// Milliseconds since 1970. The log's time begins with it; else it is for people to read, and decides nothing.
public func wallMilliseconds() -> UInt64 { wallNanoseconds() / 1_000_000 }

public func wallNanoseconds() -> UInt64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return UInt64(max(0, time.tv_sec)) * 1_000_000_000 + UInt64(time.tv_nsec)
}
