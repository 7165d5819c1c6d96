import Glibc

/// Milliseconds since 1970. The log's time begins with it; else it is for people to read, and decides nothing.
public func wallMilliseconds() -> UInt64 { wallNanoseconds() / 1_000_000 }

func wallNanoseconds() -> UInt64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return UInt64(max(0, time.tv_sec)) * 1_000_000_000 + UInt64(time.tv_nsec)
}

/// The same as RFC 3339 writes it: 2026-12-24T18:30:00.250Z.
public func wallTimeText() -> String {
    let milliseconds = wallMilliseconds()
    var (seconds, parts) = (time_t(milliseconds / 1_000), tm())
    gmtime_r(&seconds, &parts)
    return withUnsafeTemporaryAllocation(of: CChar.self, capacity: 32) { text in
        strftime(text.baseAddress!, text.count, "%Y-%m-%dT%H:%M:%S", &parts)
        return "\(String(cString: text.baseAddress!)).\(String(1_000 + milliseconds % 1_000).dropFirst())Z"
    }
}
