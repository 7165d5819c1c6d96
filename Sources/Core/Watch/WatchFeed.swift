import Base

/// One watch between the store and its client: what the client has been sent, and where it would resume. A `WatchStream` advances it.
public struct WatchFeed: Sendable {
    public var id = WatchID(0)
    /// The revision that the client asked to start at; 0: the present.
    public let start: UInt64
    /// The revision from which etcd's Go client would resume it after losing the stream.
    var resumesAt: UInt64 = 0
    /// How many common progress reports its stream had sent when it began.
    var earlierReports = 0
    /// All its changes through this revision are sent. Nil until the store has reported since the watch began or paused.
    var sentThrough: UInt64?
    /// Whether its client gets all news without changes, or only periodic reports.
    let takesAllProgress: Bool
    /// Its next revision is compacted. As in etcd, it stays on its stream until the client cancels it.
    public internal(set) var isCompacted = false
    /// The client has only a part of a revision. The history cannot resume there.
    var isWithinRevision = false
    /// The least revision of a common progress report that may speak for it. Nil if the store had reached that when the watch began.
    var awaitedRevision: UInt64?

    public init(start: UInt64, takesAllProgress: Bool) {
        self.start = start
        self.takesAllProgress = takesAllProgress
    }
}
