public import Base
public import Keyspace

/// The watches of one store: finds their changes, and passes on only those that their callers may read.
public struct WatchSet: Sendable {
    private var watchers: Watchers
    private var rights: WatchRights
    private let workPerTurn: Int

    public init(_ limits: WatchLimits) { (watchers, rights, workPerTurn) = (Watchers(limits), WatchRights(limits), limits.workPerTurn) }

    public var count: Int { watchers.count }
    /// Whether the last turn left news that only its budget held back.
    public var hasMore: Bool { watchers.hasMore || rights.holdsNews }
    public var deadline: Instant { watchers.deadline }

    /// The revision through which a watcher has been given all its changes; nil unless it is up to date.
    public func progress(of id: WatchID) -> UInt64? { watchers.progress(of: id) }

    /// One turn, after entries were applied. Watches end after some seconds without `isFollowing`, and sooner with `lagsByDisk`.
    public mutating func step(
        _ inputs: [WatchInput], _ keyspace: borrowing Keyspace, now: Instant, isFollowing: Bool, lagsByDisk: Bool,
        into news: inout [WatchNews]
    ) {
        rights.pass(inputs, to: &watchers)
        watchers.tell(keyspace, now: now, isFollowing: isFollowing, into: &news)
        if lagsByDisk { watchers.dismissSoon(now: now) }
        rights.screen(&news, of: &watchers, keyspace, work: workPerTurn)
    }
}
