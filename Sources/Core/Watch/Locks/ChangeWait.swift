public import Admission
@_spi(Sabotage) public import Base
public import Keyspace

/// Waits for the next changes of some keys, also while there is no leader.
public struct ChangeWait: Sendable {
    public enum Step {
        case wait
        /// Pass this input to the store, and wait on.
        case tell(WatchInput)
        /// Empty when the watch has ended for another reason, such as a compaction.
        case over([KeyChange])
        case forbidden(AuthRefusal)
    }

    private var feed: WatchFeed
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init(_ id: WatchID, _ request: WatchRequest, by caller: Caller, client: Flow) {
        feed = WatchFeed(request, by: caller, client: client)
        (feed.id, feed.outlivesLeader) = (id, true)
    }

    public var id: WatchID { feed.id }

    public func begin(after revision: UInt64) -> WatchInput { feed.begin(from: revision + 1) }

    public func hear(_ news: WatchNews, lagsByDisk: Bool) -> Step {
        if case .forbidden(let refusal) = news.ending { return .forbidden(refusal) }
        if feed.survives(news, lagsByDisk: lagsByDisk) {
            return sabotage == .lockWaiterForgotten ? .wait : .tell(begin(after: news.revision))
        }
        return news.changes.isEmpty && news.ending == nil ? .wait : .over(news.changes)
    }
}
