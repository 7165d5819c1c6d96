import Admission
import Base
import GRPC
import Keyspace
import Server
import Watch
import Wire

/// One stream of etcd's Watch: the requests and responses of any number of watches, in order.
final class EtcdWatchStream {
    /// Two keys, and a little.
    static let maxRequestBytes = 132 << 10

    let call: Call
    let output: EtcdWatchOutput
    /// The client would rather lose the stream than hear from a member that knows no leader.
    let needsLeader: Bool
    private(set) var watches: [Int64: EtcdWatch] = [:]
    var state = WatchStream()
    /// The `ResponsePacer` has held back one of its events.
    var isPaced = false
    /// See `WatchOptions.stream`.
    private let number: UInt64
    private let progressInterval: Interval
    private let requests: EtcdWatchRequests
    /// Work on its backlog or its paused watches is pending.
    private var isScheduled = false
    private var isHalfClosed = false
    private var nextID: Int64 = 0

    private var store: Store { call.store }
    private var exchange: any Exchange { call.exchange }

    init(_ call: Call, number: UInt64, progressInterval: Interval) {
        self.call = call
        self.number = number
        self.progressInterval = progressInterval
        output = EtcdWatchOutput(call)
        requests = EtcdWatchRequests(call)
        needsLeader = call.needsLeader
        call.countAsLongLived()
        call.whenEnded(drop)
        exchange.onWritable = advance
        exchange.onHalfClose = { [self] in
            isHalfClosed = true
            advance()
        }
        exchange.onMessage = { [self] span in
            do throws(Wire.DecodeFailure) {
                requests.take(try call.codec.decodeEtcdWatch(span), bytes: span.byteCount, for: self)
            } catch {
                call.fail(error)
            }
        }
    }

    func send(_ response: Wire.Etcd.WatchResponse) { output.send(call.codec.encode(response)) }

    // MARK: Requests

    /// False if the request gets no answer.
    @discardableResult
    func askProgress(present: UInt64) -> Bool {
        guard let carrier = watches.first?.value, let question = state.askProgress(through: carrier.feed.id, present: present) else {
            return false
        }
        store.watches.tell(question)
        return true
    }

    private func repeatQuestion() {
        guard state.mustRepeatQuestion, let carrier = watches.first?.value else { return }
        if let question = state.repeatQuestion(through: carrier.feed.id) { store.watches.tell(question) }
    }

    func create(_ wanted: Wire.Etcd.WatchCreation, at revision: UInt64) {
        var response = Wire.Etcd.WatchResponse(call.header(revision), id: Wire.Etcd.WatchResponse.noWatch)
        response.isCreated = true
        defer { send(response) }
        func refuse(_ reason: String) { (response.isCanceled, response.reason) = (true, reason) }

        guard wanted.from >= 0 else { return refuse(EtcdStatus.compacted.message) }
        guard let keys = wanted.keys else { return refuse("mvcc: watcher range is empty") }
        if let refusal = store.gate.refusal(ofWatching: keys, on: call) { return refuse(Status(etcd: refusal).etcdReason) }
        if wanted.from == 0, let dismissal = store.gate.countWatch(of: keys, on: call) {
            return refuse(dismissal.status(in: .etcd).message)
        }
        guard wanted.id == 0 || watches[wanted.id] == nil else { return refuse("mvcc: duplicate watch ID provided on the WatchStream") }
        guard store.featureLevel >= .history else { return refuse(Failure.pastUnknown.message) }
        let watch = EtcdWatch(self, id: wanted.id == 0 ? freeID() : wanted.id, wanted)
        // etcd's Go client knows this error by its exact text.
        guard let listener = try? store.watches.add(watch, to: keys, for: call) else {
            return refuse(EtcdStatus.tooManyRequests.message)
        }
        watch.feed.id = listener
        watches[watch.id] = watch
        response.id = watch.id
        // As in etcd, a watch outlives the token of the user who created it. Unlike in etcd, it ends with the password.
        var options = WatchOptions(by: store.gate.user(of: call), client: call.flow)
        options.stream = number
        options.progressInterval = wanted.wantsProgress ? progressInterval : nil
        options.outlivesLeader = !needsLeader
        store.watches.tell(state.begin(&watch.feed, WatchRequest(keys, watch.form), present: revision, options))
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
            state.cancel(watch.feed)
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
        repeatQuestion()
        // jetcd closes a watcher this way, and never cancels the stream.
        if isHalfClosed, watches.isEmpty, requests.isEmpty, output.backlog.isEmpty { return call.finish() }
        // A client that asks faster than it reads, or than it is answered, waits.
        if !requests.isEmpty || !output.isWritable { exchange.holdInput() } else { exchange.resumeInput() }
        guard exchange.isWritable, !isScheduled, !output.backlog.isEmpty || state.hasPaused else { return }
        isScheduled = true
        let later = { [self] in call.postpone(step) }
        if !exchange.hasRoom { return exchange.whenRoom(later) }
        if isPaced { store.pacer.wait(for: call, then: later) } else { later() }
    }

    private func step() {
        isScheduled = false
        guard !call.isClosed else { return }
        isPaced = !output.backlog.isEmpty && !store.pacer.admitsPart(on: call)
        if exchange.hasRoom, !isPaced {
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
        for watch in watches.values where mayBeTrimmed || watch.wantsProgress { watch.sendLastProgress() }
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
