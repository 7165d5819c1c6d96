@_spi(Sabotage) import Base

/// The work that watchers may cause in one turn.
public struct WatchLimits: Sendable {
    /// About a millisecond of work, and one message's worth of changes.
    public var looksPerTurn = 10_000
    public var bytesPerTurn = 512 << 10
    /// How many watchers get a message in one turn. The others get theirs in the next turns.
    public var messagesPerTurn = 2_000
    /// Permissions that may be looked up to judge watches, and how many a progress request may need beyond that.
    public var workPerTurn = 50_000
    public var simpleLookups = 200

    /// A bug to be planted; nil outside the simulator and tests.
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}
}
