public import Admission
@_spi(Sabotage) public import Base
public import Keyspace

/// Waits for the next changes of some keys. Without a `limit`, it also waits while there is no leader.
public struct ChangeWait: Sendable {
    public enum Step {
        case wait
        /// Empty when the watch has ended for another reason, such as a compaction or the limit.
        case over([KeyChange])
        case forbidden(AuthRefusal)
    }

    public let id: WatchID
    private let request: WatchRequest
    private var options: WatchOptions
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init(_ id: WatchID, _ request: WatchRequest, by caller: Caller, client: Flow, limit: Interval? = nil) {
        self.id = id
        self.request = request
        options = WatchOptions(by: caller, client: client)
        options.progressInterval = limit
    }

    public func begin(after revision: UInt64) -> WatchInput {
        var options = options
        options.outlivesLeader = options.progressInterval == nil && sabotage != .lockWaiterForgotten
        return .begin(id, request, from: revision + 1, options)
    }

    public func hear(_ news: WatchNews) -> Step {
        if case .forbidden(let refusal) = news.ending { return .forbidden(refusal) }
        if news.ending == .leaderless, sabotage == .lockWaiterForgotten { return .wait }
        return news.changes.isEmpty && news.ending == nil && !news.isPeriodic ? .wait : .over(news.changes)
    }
}
