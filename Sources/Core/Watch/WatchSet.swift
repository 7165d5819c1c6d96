public import Base
public import Keyspace

/// The watches of one store: finds their changes, and passes on only those that their callers may read.
public struct WatchSet: Sendable {
    private(set) var watchers: Watchers
    private var rights: WatchRights
    var workPerTurn: Int
    /// Whether the last turn left work that only its budget held back. Stored like `deadline`, since a getter would copy the whole set.
    public private(set) var hasMore = false
    public private(set) var deadline = Instant.never

    public init(_ limits: WatchLimits) {
        watchers = Watchers(limits)
        rights = WatchRights(limits)
        workPerTurn = limits.workPerTurn
    }

    public var count: Int { watchers.table.count }
    public var unsyncedCount: Int { count - watchers.table.syncedCount }
    public var pendingEvents: Int { watchers.outbox.eventCount }
    /// When the next pass over the history starts; `never` if no watcher waits for one.
    public var nextPass: Instant { watchers.passes.deadline }

    /// The revision through which a watcher has been given all its changes; nil unless it is synced.
    public func progress(of id: WatchID) -> UInt64? { watchers.progress(of: id) }

    /// One turn, after entries were applied. Watches end after some seconds without `isFollowing`, and sooner with `lagsByDisk`.
    public mutating func step(
        _ inputs: [WatchInput], _ keyspace: borrowing Keyspace, now: Instant, isFollowing: Bool, lagsByDisk: Bool,
        into news: inout [WatchNews]
    ) {
        rights.pass(inputs, to: &watchers, now: now)
        watchers.note(isFollowing: isFollowing, lagsByDisk: lagsByDisk, now: now)
        watchers.tell(keyspace, now: now, into: &news)
        rights.screen(&news, of: &watchers, keyspace, now: now, work: workPerTurn)
        hasMore = watchers.hasMore || rights.hasMore
        deadline = min(watchers.deadline, rights.deadline)
    }
}
