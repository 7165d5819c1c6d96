import Base

/// Paces the answers to the PING with which grpc-go measures bandwidth. It sends one after data whenever none is unanswered, so each
/// response would cost another turn of the loop. Its window grows by these answers, so they do not wait during bulk output.
struct BandwidthProbe {
    /// The PING's eight bytes, as they lie in memory.
    static let payload = UInt64(bigEndian: 0x0204_1010_090e_0707)
    private static let pause = Interval.milliseconds(100)
    /// How long a due answer waits for other output, which saves it a turn and a write of its own.
    private static let grace = Interval.milliseconds(25)
    /// Half of grpc-go's first window.
    private static let bulkBytes = 32 << 10

    private var isUnanswered = false
    private var answerAt = Instant.zero

    /// When to flush for the answer alone. Nil if none is owed.
    var deadline: Instant? { isUnanswered ? answerAt + Self.grace : nil }

    /// Returns whether this PING is held. A second one is not: its sender is no grpc-go.
    mutating func holds(_ payload: UInt64) -> Bool { payload == Self.payload && !exchange(&isUnanswered, with: true) }

    /// Before each flush. Returns whether to answer now.
    mutating func takeAnswer(unsentBytes: Int, now: Instant) -> Bool {
        if unsentBytes >= Self.bulkBytes { answerAt = .zero }
        guard isUnanswered, now >= answerAt else { return false }
        (isUnanswered, answerAt) = (false, unsentBytes >= Self.bulkBytes ? .zero : now + Self.pause)
        return true
    }
}
