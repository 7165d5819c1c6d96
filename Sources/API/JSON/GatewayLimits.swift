import Base
import HTTP
import Platform
import Server

/// Limits on one JSON request.
enum GatewayLimits {
    /// How long a request waits for its answer before it gets 503: five seconds, less the way there.
    static let patience = Interval.milliseconds(4_500)
    /// Of one request to `/v1/cluster/assess`.
    static let assessedAnswers = 64
    static let assessedItems = 2_048
    static let assessedBytes = 256 << 10
    /// The same for a request that may list or delete millions of keys. Without a leader it still fails early.
    static let bulkPatience = Interval.seconds(60)
    /// Keys, and bytes of keys, in one answer; the next page goes on behind the last.
    static let pageKeys = 10_000
    static let pageBytes = 1 << 20
    /// Entries of a log in one answer.
    static let pageEntries: UInt64 = 1_000
    /// So many bytes are decoded or encoded at once.
    static let inlineBytes = 8 << 10
    /// So many are decoded or encoded on the loop when their client's turn comes. More need a worker.
    static let loopBytes = 64 << 10

    /// Base64 of the largest request always fits. So do control characters, at six bytes each, if the budget allows.
    static func bodyBytes(for member: MemberOptions) -> Int {
        let largest = max(member.maxRequestSize ?? 0, member.maxValueSize ?? 0)
        return max(HTTPLimits().bodyBytes, max(2 * largest, member.memory.share(16, atMost: 6 * largest)) + (1 << 20))
    }

    /// The JSON of a `/v1` transaction's results; more gets 413.
    static func resultBytes(for member: MemberOptions) -> Int { max(16 << 20, bodyBytes(for: member)) }
}
