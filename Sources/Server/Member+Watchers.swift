import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

/// Where a watcher's news goes.
enum WatchListener {
    case call(ServerCall)
    /// A task of this process.
    case local(KeyWatch)
    case etcd(EtcdWatch)

    var caller: Caller {
        switch self {
        case .call(let call): call.caller
        case .local(let watch): watch.caller
        case .etcd(let watch): watch.user
        }
    }

    var call: ServerCall? {
        switch self {
        case .call(let call): call
        case .local: nil
        case .etcd(let watch): watch.stream.call
        }
    }

    /// The number of other watches on the same stream.
    var siblings: Int { if case .etcd(let watch) = self { watch.stream.watches.count - 1 } else { 0 } }
}

/// Bounds the keys that watches name: 100,000 of the longest would take 13 GB.
struct WatchedBytes {
    private var sizes: [WatchID: Int] = [:]
    private var total = 0
    var limit = 0

    /// Shorter ones are not counted, so long ones cannot keep them out.
    private static let long = 512

    /// False when there is no room.
    mutating func add(_ id: WatchID, _ keys: KeyRange, for listener: WatchListener) -> Bool {
        let size = keys.bounds.start.count + (keys.bounds.end?.count ?? 0)
        guard size >= Self.long, sizes[id] == nil else { return true }
        let hasPlace = listener.call?.mayTakePlace(taken: total, of: limit, holding: listener.siblings)
        guard hasPlace ?? (total < limit + limit / 5) else { return false }
        sizes[id] = size
        total += size
        return true
    }

    mutating func remove(_ id: WatchID) { total -= sizes.removeValue(forKey: id) ?? 0 }
}

// KV.Watch: the replica knows who watches (`Watchers`); here the news goes to the streams.
extension Member {
    /// Beyond so many, only connections with few watches get more: see `ServerCall.mayTakePlace`.
    static let maxWatchers = 100_000

    func registerWatch() {
        watchedBytes.limit = min(64 << 20, server.options.maxInboundBytes / 4)
        server.register(reading: Wire.Path.kvWatch) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeWatch(message)
            guard call.mayTakePlace(taken: listeners.count, of: Self.maxWatchers) else { return call.fail(Failure.tooManyWatchers) }
            let id = WatchID(listeners.add(.call(call)))
            call.countAsIdle()
            call.countAsLongLived()
            call.onWritable = { [unowned self] in input.turn.watches.append(.ready(id)) }
            call.onCancel = { [unowned self] in leave(id) }
            let wanted = WatchRequest(request.keys, wantsBefore: request.wantsBefore, only: request.only)
            call.visit?.note("watch \(request.keys.brief)")
            guard request.from == 0 else { return resume(id, wanted, from: request.from, by: call.caller) }
            ask(Self.presentRevision, by: call, for: .watch(id, wanted))
        }
    }

    /// A right that the caller seems to lack may be newer than what this member has applied, or take many lookups to find.
    private func resume(_ id: WatchID, _ request: WatchRequest, from revision: UInt64, by caller: Caller) {
        guard !node.replica.plainlyGrants(.read(request.keys), to: caller) else { return begin(id, request, from: revision) }
        catchUp { [self] _ in
            // Thousands may have waited together, each with many permissions to look up.
            postpone(for: caller) { [self] in
                // Before it reads the history: the time of that would tell how much has changed.
                if let refusal = node.replica.refusal(of: .read(request.keys), to: caller) { return end(id, Status(refusal.failure)) }
                begin(id, request, from: revision)
            }
        }
    }

    /// "From now on" is after all writes that were acknowledged so far, also on a member that has not applied them yet.
    static let presentRevision = LocalRequest.read(.single(.ping), .linearizable)

    /// The present revision is known, for one who watches from there on.
    func begin(_ id: WatchID, _ request: WatchRequest, after answer: Answer.Result) {
        switch answer.outcome {
        case .success(let outcome): begin(id, request, from: outcome.revision + 1)
        case .failure(let failure): end(id, Status(failure))
        }
    }

    func begin(_ id: WatchID, _ request: WatchRequest, from revision: UInt64) {
        guard let listener = listeners[id.rawValue] else { return }
        guard node.replica.featureLevel >= .history else { return end(id, Status(Failure.pastUnknown)) }
        guard watchedBytes.add(id, request.keys, for: listener) else { return end(id, Status(Failure.tooManyWatchers)) }
        input.turn.watches.append(.begin(id, request, from: revision, by: listener.caller, client: listener.call?.peerAddress ?? ""))
    }

    func leave(_ id: WatchID) {
        _ = listeners.take(id.rawValue)
        watchedBytes.remove(id)
        input.turn.watches.append(.end(id))
    }

    private func end(_ id: WatchID, _ status: Status) {
        watchedBytes.remove(id)
        switch listeners.take(id.rawValue) {
        case .call(let call): call.finish(status)
        case .local(let watch): watch.end()
        case .etcd(let watch): end(watch.stream, status)
        case nil: break
        }
    }

    /// Encoded once, however many hear it.
    func tell(_ news: WatchNews) {
        lazy var message = codec.encode(Wire.WatchMessage(news))
        lazy var events = etcdEvents(news)
        for id in news.watchers {
            switch listeners[id.rawValue] {
            case .call(let call):
                if case .forbidden = news.ending { break }
                call.send(message)
                if news.ending == nil { waitForRoom(id, call) }
            case .local(let watch):
                watch.hear(news)
                input.turn.watches.append(.busy(id))
            case .etcd(let watch):
                tell(watch, news, events)
                continue
            case nil: continue
            }
            if let ending = news.ending { end(id, ending.status(after: news.revision)) }
        }
    }

    private func waitForRoom(_ id: WatchID, _ call: ServerCall) {
        if !call.isWritable {
            input.turn.watches.append(.busy(id))
        } else if !call.hasRoom {
            // Other answers have filled its connection.
            input.turn.watches.append(.busy(id))
            call.whenRoom { [unowned self] in input.turn.watches.append(.ready(id)) }
        }
    }

    /// A member that stops, or was removed, says so at once: its clients go on with another.
    func endStreams(_ failure: Failure) {
        endKeepAlives(failure)
        endEtcdWatches()
        // Clients resume from the last revision that they were told, so it should be recent.
        for id in listeners.numbers(where: { _ in true }).map({ WatchID($0) }) {
            if let revision = node.replica.progress(of: id) { tell(WatchNews(progress: revision, of: id)) }
        }
        for listener in listeners.takeAll() {
            switch listener {
            case .call(let call): call.finish(Status(failure), trailers: failure.notApplied ? .notApplied : Metadata())
            case .local(let watch): watch.end()
            case .etcd: break
            }
        }
    }
}

extension WatchNews.Ending {
    fileprivate func status(after revision: UInt64) -> Status {
        switch self {
        case .compacted(let earliest):
            Status(.outOfRange, "revision \(revision + 1) is compacted: read the keys, and watch from \(earliest + 1) on")
        case .forbidden(let refusal): Status(refusal.failure)
        case .leaderless:
            Status(.unavailable, "this member has heard from no leader for a while, or its disk lags: go on with another")
        }
    }
}

extension Wire.WatchMessage {
    fileprivate init(_ news: WatchNews) {
        self.init(revision: news.revision, changes: news.changes)
        if case .compacted(let earliest) = news.ending { compacted = earliest }
    }
}

extension Failure {
    static let tooManyWatchers = Failure(
        .resourceExhausted, "too many watch already: ask another member", notApplied: true)
    static let pastUnknown = Failure(
        .unavailable, "some member runs an older version, which cannot tell changes: upgrade all members. Or this one is still catching up")
}
