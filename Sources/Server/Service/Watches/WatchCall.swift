import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Watch

extension Store {
    /// Serves a call that carries one watch, until the call ends. Nothing is kept for a slow client: it reads on from the history.
    ///
    /// `from`: the first revision whose changes are wanted; 0: those from now on. `began` runs once the caller's right is checked.
    public func watch(
        _ call: Call, _ request: WatchRequest, from: UInt64, began: @escaping () -> Void = {}, send: @escaping (SharedNews) -> Void
    ) {
        guard !isStopping else { return call.fail(.stopping) }
        call.visit?.note("watch \(request.keys.brief)")
        let listener = WatchCall(call, send)
        call.record.isStream = true
        // A watch that resumes is held against its own rate when it begins.
        call.visit?.awaitsThrottle = false
        if from == 0, let dismissal = gate.countWatch(of: request.keys, on: call) { return call.fail(dismissal) }
        do { listener.feed.id = try watches.add(listener, to: request.keys, for: call) } catch { return call.fail(error) }
        call.exchange.countAsIdle()
        call.countAsLongLived()
        call.exchange.onWritable = { [watches, id = listener.feed.id] in watches.tell(.ready(id)) }
        call.whenEnded { [watches, id = listener.feed.id] in watches.remove(id) }

        func begin(after revision: UInt64) {
            // Before it reads the history: the time of that would tell how much has changed.
            gate.check(.read(request.keys), of: call) {
                if from == 0 { listener.begin(request, after: revision) } else { listener.resume(request, after: revision) }
                if !call.isClosed { began() }
            }
        }
        func start() { if from == 0 { presentRevision(call) { begin(after: $0) } } else { begin(after: from - 1) } }
        // The cluster may be new, or this member may be replaying its log.
        if featureLevel < .history { latestRevision(call) { _ in start() } } else { start() }
    }
}

private final class WatchCall: WatchListener {
    private let call: Call
    private let send: (SharedNews) -> Void
    private var stream = WatchStream()
    var feed = WatchFeed(start: 0, takesAllProgress: true)
    private var watches: Watches { call.store.watches }

    init(_ call: Call, _ send: @escaping (SharedNews) -> Void) {
        self.call = call
        self.send = send
    }

    func begin(_ request: WatchRequest, after revision: UInt64) {
        var options = WatchOptions(by: call.caller, client: call.flow)
        options.progressInterval = call.store.engine.node.replica.limits.watch.progressInterval
        watches.tell(stream.begin(&feed, request, present: revision, options))
    }

    /// Waits for its client's rate. Many of the client's calls may be waiting, so each asks less and less often.
    func resume(_ request: WatchRequest, after revision: UInt64, backoff: Interval = .milliseconds(10)) {
        guard !call.isClosed else { return }
        guard let delay = call.store.gate.delay(ofResumingOn: call) else { return begin(request, after: revision) }
        OneShot(call.store.loop).start(after: max(min(delay, .seconds(1)), backoff)) { [weak self] in
            self?.resume(request, after: revision, backoff: min(backoff + backoff, .milliseconds(500)))
        }
    }

    func hear(_ shared: SharedNews) {
        let (news, exchange) = (shared.news, call.exchange)
        var isPaced = false
        func hasRoom() -> Bool {
            guard exchange.hasRoom(forBytes: shared.changeBytes) else { return false }
            isPaced = !call.store.pacer.admits(shared.changeBytes, on: call)
            return !isPaced
        }
        switch stream.hear(news, for: &feed, hasRoom: hasRoom(), isWritable: true) {
        case .nothing: break
        case .pause(let input):
            watches.tell(input)
            let resume = { [self] in stream.resume().forEach(watches.tell) }
            if isPaced { call.store.pacer.wait(for: call, then: resume) } else { exchange.whenRoom(resume) }
        case .changes, .large, .progress, .commonProgress:
            watches.sentEvents += news.changes.count
            send(shared)
            waitForRoom()
        case .end(.forbidden(let refusal)): finish(refusal.failure)
        case .end(.compacted(let earliest)):
            send(shared)
            finish(Failure(.outOfRange, "revision \(news.revision + 1) is compacted: read the keys again, then watch from \(earliest + 1)"))
        case .end(.leaderless):
            send(shared)
            finish(Failure(.unavailable, "this member has lost contact with the leader, or its disk is lagging: resume on another member"))
        }
    }

    /// Clients resume from the last revision that they were told, so it should be recent.
    func end(_ failure: Failure) {
        if let revision = stream.lastProgress(of: feed, known: watches.progress(of: feed.id)) {
            send(SharedNews(WatchNews(progress: revision, of: feed.id)))
        }
        finish(failure)
    }

    private func finish(_ failure: Failure) { call.finish(Status(failure), trailers: .notApplied) }

    private func waitForRoom() {
        let isWritable = call.exchange.isWritable
        guard !isWritable || !call.exchange.hasRoom else { return }
        watches.tell(.busy(feed.id))
        // Other responses have filled its connection.
        if isWritable { call.exchange.whenRoom { [self] in watches.tell(.ready(feed.id)) } }
    }
}
