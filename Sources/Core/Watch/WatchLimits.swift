@_spi(Sabotage) import Base

/// The work that watchers may cause in one turn, and the sizes of their messages.
public struct WatchLimits: Sendable {
    /// About a millisecond of work, and one message's worth of changes.
    public var looksPerTurn = 10_000
    public var bytesPerTurn = 512 << 10
    /// How many watchers get a message in one turn. The others get theirs in the next turns.
    public var messagesPerTurn = 2_000
    /// Permissions that may be looked up to judge watches, and how many a progress request may need beyond that.
    public var workPerTurn = 50_000
    public var simpleLookups = 200
    /// One step through a large revision for one watch.
    public var partBytes = 128 << 10
    public var looksPerPart = 4_000
    /// One fragment of other revisions: what etcd lets a request have, and a little.
    public var fragmentBytes = 2 << 20
    /// A native watcher hears something at least once in two of these. Within that time, it also learns of a lost leader or a lost right.
    public var progressInterval = Interval.seconds(5)

    /// A bug to be planted; nil outside the simulator and tests.
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init() {}
}
