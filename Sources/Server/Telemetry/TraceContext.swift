import Base

/// A span's place in a trace (W3C Trace Context).
struct TraceContext: Equatable {
    var trace: UInt128
    /// 0: the trace begins with this span.
    var parent: UInt64 = 0
    var span = UInt64.random(in: 1 ... .max)
    var isSampled = true

    /// For the children of this span.
    var traceparent: String {
        "00-\(hexadecimal(UInt64(trace >> 64)))\(hexadecimal(UInt64(truncatingIfNeeded: trace)))-\(hexadecimal(span))-01"
    }
}

extension TraceContext {
    /// A new span under the caller's. Nil for an invalid header (section 3.2.2); a later version may add parts (3.2.4).
    init?(under traceparent: String) {
        let parts = traceparent.split(separator: "-", maxSplits: 4, omittingEmptySubsequences: false)
        guard parts.prefix(4).map(\.count) == [2, 32, 16, 2], parts.prefix(4).joined().allSatisfy({ $0.isHexDigit && !$0.isUppercase }),
            parts[0] != "ff", parts[0] != "00" || parts.count == 4,
            let trace = UInt128(parts[1], radix: 16), let parent = UInt64(parts[2], radix: 16), let flags = UInt8(parts[3], radix: 16),
            trace != 0, parent != 0
        else { return nil }
        self.init(trace: trace, parent: parent, isSampled: flags & 1 == 1)
    }
}
