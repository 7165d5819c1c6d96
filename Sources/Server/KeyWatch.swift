import Base
import EventLoop
import Node
public import Keyspace
public import Replica

/// A task of this process that watches keys: `Member.next` gives it what it has not heard yet. Until it asks, it is told no more.
///
/// Confined to the member's loop.
public final class KeyWatch: @unchecked Sendable {
    let caller: Caller
    fileprivate var id = WatchID(0)
    /// What came in one turn.
    private var news: [WatchNews] = []
    private var isOver = false
    private var waiter: CheckedContinuation<Void, Never>?

    fileprivate init(by caller: Caller) { self.caller = caller }

    func hear(_ more: WatchNews) {
        if case .forbidden = more.ending { return }
        news.append(more)
        wake()
    }

    func end() {
        isOver = true
        wake()
    }

    private func wake() {
        waiter?.resume()
        waiter = nil
    }

    /// Nil when it is over.
    fileprivate func take(isolation: isolated Member) async -> [WatchNews]? {
        // To wait may suspend before the closure runs: what has come by then is seen only in there.
        await withCheckedContinuation { if news.isEmpty, !isOver { waiter = $0 } else { $0.resume() } }
        defer { news = [] }
        return news.isEmpty ? nil : news
    }
}

extension Member {
    /// Begins to watch; `leave` must be called in the end. `from`: the first revision whose changes are wanted; 0: those from now on.
    /// The caller limits how many watches it has.
    public func watch(_ request: WatchRequest, from: UInt64, within patience: Interval, as user: Caller? = nil) async throws(Failure)
        -> KeyWatch
    {
        var first = from
        if from == 0 { first = try await submit(Self.presentRevision, within: patience).outcome.get().revision + 1 }
        let watch = KeyWatch(by: user ?? Visit.current?.caller ?? .anonymous)
        let refusal = await refusal(of: .read(request.keys), to: watch.caller)
        guard !isStopping else { throw .stopping }
        guard node.replica.featureLevel >= .history else { throw .pastUnknown }
        Visit.current?.note("watch \(request.keys.brief)")
        if let refusal { throw refusal.failure }
        watch.id = WatchID(listeners.add(.local(watch)))
        guard watchedBytes.add(watch.id, request.keys, for: .local(watch)) else {
            leave(watch.id)
            throw .tooManyWatchers
        }
        begin(watch.id, request, from: first)
        return watch
    }

    /// Hundreds of watches may begin together, so a check that needs many lookups is postponed.
    private func refusal(of right: Right, to caller: Caller) async -> AuthRefusal? {
        if node.replica.plainlyGrants(right, to: caller) { return nil }
        return await withCheckedContinuation { judged in
            postpone(for: caller) { [self] in judged.resume(returning: node.replica.refusal(of: right, to: caller)) }
        }
    }

    /// Waits for news, at most about ten seconds; nil when the watch is over.
    public func next(_ watch: KeyWatch) async -> [WatchNews]? {
        let news = await watch.take(isolation: self)
        noteUse(by: watch.caller)
        input.turn.watches.append(.ready(watch.id))
        return news
    }

    /// Has `next` return nil.
    public func end(_ watch: KeyWatch) { watch.end() }

    public func leave(_ watch: KeyWatch) { leave(watch.id) }
}
