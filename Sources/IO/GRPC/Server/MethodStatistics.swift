/// The calls of one method since the server started.
public struct MethodStatistics: Sendable {
    /// Invariant: the calls in `durations` plus the open ones.
    public var started: UInt64 = 0
    public var durations = CallDurations()
    public var receivedMessages = 0
    public var sentMessages = 0
    /// Messages as they travel, with their five-byte prefixes.
    public var receivedBytes = 0
    public var sentBytes = 0

    public init() {}
}
