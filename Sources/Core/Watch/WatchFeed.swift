public import Admission
public import Base
import Keyspace

/// One watch between the store and its client: what the client has been sent, and where it would resume. A `WatchStream` advances it.
public struct WatchFeed: Sendable {
    public var id = WatchID(0)
    public let request: WatchRequest
    /// The revision that the client asked to start at; 0: the present.
    public var start: UInt64 = 0
    /// How long it may be quiet before its client is told its progress; nil: for ever.
    public var progressInterval: Interval?
    /// Whether it stays with a member that has lost its leader.
    public var outlivesLeader = false
    /// Its next revision is compacted. As in etcd, it stays on its stream until the client cancels it.
    public internal(set) var isCompacted = false

    private let caller: Caller
    private let client: Flow
    /// The revision from which etcd's Go client would resume it after losing the stream.
    var resumesAt: UInt64 = 0
    /// All its changes through this revision are sent. Nil until the store has reported since the watch last began.
    var sentThrough: UInt64?
    /// How many common progress reports its stream had sent when it began.
    var earlierReports = 0
    var sentAt = Instant.zero
    /// The client has only a part of a revision. The history cannot resume there.
    var isWithinRevision = false

    public init(_ request: WatchRequest, by caller: Caller, client: Flow) {
        (self.request, self.caller, self.client) = (request, caller, client)
    }

    public func isProgressDue(at now: Instant) -> Bool { progressInterval.map { now - sentAt >= $0 } ?? false }

    func begin(from revision: UInt64) -> WatchInput { .begin(id, request, from: revision, by: caller, client: client) }

    /// Whether the watch goes on here after this news. A member whose disk lags sends all away: a waiter for a lock would hold up those
    /// behind it.
    func survives(_ news: WatchNews, lagsByDisk: Bool) -> Bool { news.ending == .leaderless && outlivesLeader && !lagsByDisk }
}
