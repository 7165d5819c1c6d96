import Admission
import Base
import DequeModule
import EventLoop
import GRPC
import Keyspace
import Server
import Watch
import Wire

/// One stream of etcd's Watch: the requests and responses of any number of watches, in order.
final class EtcdWatchStream {
    /// Two keys, and a little.
    static let maxRequestBytes = 132 << 10
    /// For the requests of one stream in one turn.
    private static let timePerTurn = Interval.milliseconds(2)

    let call: Call
    let output: EtcdWatchOutput
    let progressInterval: Interval
    /// The client would rather lose the stream than hear from a member that knows no leader.
    let needsLeader: Bool
    private(set) var watches: [Int64: EtcdWatch] = [:]
    var state = WatchStream()
    /// What the client has said, and is not obeyed yet.
    private var requests = Deque<Wire.Etcd.WatchRequest>()
    /// What they have taken since there were none.
    private var requestBytes = 0
    /// The present revision is being asked for them.
    private var isAsking = false
    /// Work on its backlog or its paused watches is pending.
    private var isScheduled = false
    private var isHalfClosed = false
    private var nextID: Int64 = 0

    private var store: Store { call.store }
    private var exchange: any Exchange { call.exchange }

    init(_ call: Call, progressInterval: Interval) {
        (self.call, self.progressInterval, output, needsLeader) = (call, progressInterval, EtcdWatchOutput(call), call.needsLeader)
        call.countAsLongLived()
        call.whenEnded(drop)
        exchange.onWritable = advance
        exchange.onHalfClose = { [self] in
            isHalfClosed = true
            advance()
        }
        exchange.onMessage = { [self] span in
            do throws(Wire.DecodeFailure) { requests.append(try call.codec.decodeEtcdWatch(span)) } catch { return call.fail(error) }
            let size = span.byteCount + 2 * MemoryLayout<Wire.Etcd.WatchRequest>.stride
            requestBytes += size
            exchange.countUnsent(size)
            exchange.holdInput()
            obeyRequests()
        }
    }

    func send(_ response: Wire.Etcd.WatchResponse) { output.send(call.codec.encode(response)) }

    // MARK: Requests

    /// Answers what the client has asked so far as of one present revision: that of all writes that were acknowledged before.
    private func obeyRequests() {
        guard !isAsking, !requests.isEmpty, !call.isClosed else { return }
        isAsking = true
        store.latestRevision(call) { [self, count = requests.count] revision in call.postpone { self.obeyRequests(count, at: revision) } }
    }

    /// A question for the progress looks at every watch, and a new watch may need many permissions. The rest waits for another turn.
    private func obeyRequests(_ count: Int, at revision: UInt64) {
        let end = store.loop.now + Self.timePerTurn
        for _ in 0..<count where !call.isClosed {
            obey(requests.removeFirst(), at: revision)
            if store.loop.now >= end { break }
        }
        isAsking = false
        advance()
        obeyRequests()
    }

    private func obey(_ request: Wire.Etcd.WatchRequest, at revision: UInt64) {
        switch request {
        case .create(let wanted): create(wanted, at: revision)
        case .cancel(let id): if let watch = watches[id] { cancel(watch, at: revision) }
        case .progress:
            if let question = state.askProgress(of: watches.values.lazy.map(\.feed), present: revision) { store.watches.tell(question) }
        case .unknown: break
        }
    }

    private func create(_ wanted: Wire.Etcd.WatchCreation, at revision: UInt64) {
        var response = Wire.Etcd.WatchResponse(call.header(revision), id: Wire.Etcd.WatchResponse.noWatch)
        response.isCreated = true
        defer { send(response) }
        func refuse(_ reason: String) { (response.isCanceled, response.reason) = (true, reason) }

        guard wanted.from >= 0 else { return refuse(EtcdStatus.compacted.message) }
        guard let keys = wanted.keys else { return refuse("mvcc: watcher range is empty") }
        if let refusal = store.gate.refusal(ofWatching: keys, on: call) { return refuse(Status(etcd: refusal).etcdReason) }
        if let dismissal = store.gate.countWatch(of: keys, on: call) { return refuse(dismissal.status(in: .etcd).message) }
        guard wanted.id == 0 || watches[wanted.id] == nil else { return refuse("mvcc: duplicate watch ID provided on the WatchStream") }
        guard store.featureLevel >= .history else { return refuse(Failure.pastUnknown.message) }
        let watch = EtcdWatch(self, id: wanted.id == 0 ? freeID() : wanted.id, keys, wanted)
        guard let listener = try? store.watches.add(watch, to: keys, for: call) else {
            return refuse(EtcdStatus.tooManyRequests.message)
        }
        (watch.feed.id, watches[watch.id], response.id) = (listener, watch, watch.id)
        store.watches.tell(state.begin(&watch.feed, present: revision, now: Loop.now))
    }

    /// The smallest that is free, and was not given before.
    private func freeID() -> Int64 {
        while watches[nextID] != nil { nextID += 1 }
        defer { nextID += 1 }
        return nextID
    }

    /// `compacted`: what it wants to hear of is compacted, and this the earliest revision that can be watched.
    func cancel(_ watch: EtcdWatch, at revision: UInt64, compacted: UInt64 = 0, reason: String = "") {
        if compacted == 0 {
            watches[watch.id] = nil
            // A dictionary keeps its largest capacity, and no limit counts that.
            if watches.count < watches.capacity / 8 { watches = Dictionary(uniqueKeysWithValues: watches.lazy.map { ($0, $1) }) }
            state.cancel(watch.feed.id)
            store.watches.remove(watch.feed.id)
        }
        var response = Wire.Etcd.WatchResponse(call.header(revision), id: watch.id)
        (response.isCanceled, response.compacted, response.reason) = (true, compacted, reason)
        send(response)
    }

    // MARK: Flow

    /// Schedules whatever the stream can do next. Called after each change to its requests or its output.
    func advance() {
        guard !call.isClosed else { return }
        // jetcd closes a watcher this way, and never cancels the stream.
        if isHalfClosed, watches.isEmpty, requests.isEmpty, output.backlog.isEmpty { return call.finish() }
        if requests.isEmpty, requestBytes > 0 {
            exchange.countUnsent(-requestBytes)
            (requests, requestBytes) = ([], 0)
        }
        // A client that asks faster than it reads, or than it is answered, waits.
        if !requests.isEmpty || !output.isWritable { exchange.holdInput() } else { exchange.resumeInput() }
        guard exchange.isWritable, !isScheduled, !output.backlog.isEmpty || state.hasPaused else { return }
        isScheduled = true
        if exchange.hasRoom { call.postpone(step) } else { exchange.whenRoom { [self] in call.postpone(step) } }
    }

    private func step() {
        isScheduled = false
        guard !call.isClosed else { return }
        if exchange.hasRoom {
            do { try output.step(call.codec) } catch { return call.fail(error) }
        }
        if output.backlog.isEmpty { state.resume().forEach(store.watches.tell) }
        advance()
    }

    // MARK: The end

    /// Ends the stream, because this member stops or was removed.
    ///
    /// A client resumes a quiet watch from its last event, which the history may no longer hold. So it is told its progress first. etcd
    /// sends no progress unasked, and neither does a store that still has all its history.
    func sayFarewell() {
        let mayBeTrimmed = store.compactedRevision > 1 || store.historyStatus.limits.ageMs > 0
        for watch in watches.values where mayBeTrimmed || watch.feed.progressInterval != nil { watch.sendLastProgress() }
        call.finish(EtcdStatus.stopped)
    }

    private func drop() {
        output.discard()
        let listeners = watches.values.map(\.feed.id)
        (watches, state) = ([:], WatchStream())
        for first in stride(from: 0, to: listeners.count, by: 1_000) {
            call.postpone { [store] in listeners[first...].prefix(1_000).forEach(store.watches.remove) }
        }
    }
}
