/// What a member that is short of memory asks of the leader. Raft only carries it.
public struct Backpressure: Sendable, Hashable {
    /// The rate of writes that the member has room for.
    public var bytesPerSecond: UInt32
    /// Slower writes suffice so far, so only older history need be dropped.
    public var sparesRecentHistory: Bool

    public init(bytesPerSecond: UInt32, sparesRecentHistory: Bool) {
        (self.bytesPerSecond, self.sparesRecentHistory) = (bytesPerSecond, sparesRecentHistory)
    }
}
