import Base
import DequeModule
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

// etcd's Watch service (proto/etcd/rpc.proto): requests and answers of many watches share a stream, in order.
extension Member {
    /// Bytes of one fragment: what etcd lets a request have, and a little.
    private static let etcdFragmentBytes = 2 << 20
    /// Bytes of the changes of one revision, which come together. A watch that would have to tell more is canceled.
    private static let mostEtcdEventBytes = 256 << 20
    /// For the requests of one stream in one turn.
    private static let etcdWatchTime = Interval.milliseconds(2)
    /// Two keys, and a little.
    private static let etcdWatchRequestBytes = 132 << 10
    /// Each watch gets a copy of its own. Those that a turn has no time for read on by themselves.
    private static let etcdEventBytesPerTurn = 64 << 20
    /// More would hold up the loop.
    private static let largeEtcdEventBytes = 1 << 20
    /// After so long without news a watch that wants to know its progress is told, as by etcd.
    private static let etcdProgressInterval = Interval.seconds(600)

    func registerEtcdWatch() {
        server.register(stream: "/etcdserverpb.Watch/Watch", maxMessageBytes: Self.etcdWatchRequestBytes) { [unowned self] call in
            guard admitsEtcd(call) else { return }
            let stream = EtcdWatchStream(call)
            call.onCancel = { [unowned self] in drop(stream) }
            call.onWritable = { [unowned self] in
                stream.holdOrResume()
                resume(stream)
            }
            call.onMessage = { [unowned self] span in
                do throws(Wire.DecodeFailure) {
                    stream.take(try codec.decodeEtcdWatch(span), bytes: span.byteCount)
                    stream.holdOrResume()
                    obeyRequests(of: stream)
                } catch {
                    end(stream, Status(.invalidArgument, error.message))
                }
            }
        }
    }

    /// Answers what the client has asked so far as of one present revision: that of all writes that were acknowledged before.
    private func obeyRequests(of stream: EtcdWatchStream) {
        guard stream.answering == 0, !stream.requests.isEmpty else { return }
        stream.answering = stream.requests.count
        let waiter = PendingCalls.Waiter.then { [self] answer in
            // Without a leader it is what this member knows, as from etcd.
            let revision = (try? answer.outcome.get().revision) ?? node.replica.revision
            postpone(for: stream.call) { [self] in obeyRequests(of: stream, at: revision) }
        }
        ask(Self.presentRevision, deadline: nil, as: .member, for: waiter)
    }

    /// A question for the progress looks at every watch, and a new watch may need many permissions. The rest waits for another turn.
    private func obeyRequests(of stream: EtcdWatchStream, at revision: UInt64) {
        let end = loop.now + Self.etcdWatchTime
        while stream.answering > 0, !stream.call.isClosed, let request = stream.requests.popFirst() {
            stream.answering -= 1
            obey(request, on: stream, at: revision)
            if loop.now >= end { break }
        }
        stream.answering = 0
        guard !stream.call.isClosed else { return }
        stream.holdOrResume()
        obeyRequests(of: stream)
    }

    private func obey(_ request: Wire.Etcd.WatchRequest, on stream: EtcdWatchStream, at revision: UInt64) {
        switch request {
        case .create(let wanted): create(wanted, on: stream, at: revision)
        case .cancel(let id): if let watch = stream.watches[id] { cancel(watch, at: revision) }
        case .progress where stream.live.isEmpty:
            stream.call.send(codec.encode(Wire.Etcd.WatchResponse(etcdHeader(revision: revision), id: Wire.Etcd.WatchResponse.noWatch)))
        case .progress:
            stream.isGrowing = false
            input.turn.watches.append(.progress(of: stream.live.map(\.listener)))
        case .unknown: break
        }
    }

    private func create(_ wanted: Wire.Etcd.WatchCreation, on stream: EtcdWatchStream, at revision: UInt64) {
        var response = Wire.Etcd.WatchResponse(etcdHeader(revision: revision), id: Wire.Etcd.WatchResponse.noWatch)
        response.isCreated = true
        let refusal = refusal(of: wanted, on: stream)
        guard refusal == nil, let keys = wanted.keys else {
            (response.isCanceled, response.reason) = (true, refusal ?? "")
            return stream.call.send(codec.encode(response))
        }
        response.id = wanted.id == 0 ? stream.freeID() : wanted.id
        stream.call.send(codec.encode(response))
        let request = WatchRequest(keys, wantsBefore: wanted.wantsBefore, only: wanted.only, isWhole: true)
        let watch = EtcdWatch(stream, id: response.id, request, wanted, now: loop.now)
        watch.listener = WatchID(listeners.add(.etcd(watch)))
        stream.watches[watch.id] = watch
        // Every store begins at revision 1: no change is older than 2.
        begin(watch, from: wanted.from == 0 ? revision + 1 : UInt64(max(wanted.from, 2)))
    }

    private func begin(_ watch: EtcdWatch, from revision: UInt64) {
        watch.stream.isGrowing = true
        begin(watch.listener, watch.request, from: revision)
    }

    /// In etcd's words; nil when there is nothing against it.
    private func refusal(of wanted: Wire.Etcd.WatchCreation, on stream: EtcdWatchStream) -> String? {
        guard let keys = wanted.keys else { return "mvcc: watcher range is empty" }
        let refusal = node.replica.refusal(of: .read(keys), to: stream.call.caller)
        // The stream may go on for days, and end well: each watch has a line of its own in the audit trail.
        if let visit = stream.call.visit?.part("watch \(keys.brief)") {
            end(visit, outcome: refusal.map { Status($0.failure).code.name } ?? "OK", bytes: 0)
        }
        if let refusal { return Status(etcd: refusal).etcdReason }
        if countRequest(on: stream.call) != nil { return EtcdStatus.tooManyRequests.message }
        if wanted.id != 0, stream.watches[wanted.id] != nil { return "mvcc: duplicate watch ID provided on the WatchStream" }
        if node.replica.featureLevel < .history { return Failure.pastUnknown.message }
        let hasPlace = stream.call.mayTakePlace(taken: listeners.count, of: Self.maxWatchers, holding: stream.watches.count)
        return hasPlace ? nil : EtcdStatus.tooManyRequests.message
    }

    /// `compacted`: what it wants to hear of is compacted, and this the earliest revision that can be watched.
    private func cancel(_ watch: EtcdWatch, at revision: UInt64, compacted: UInt64 = 0, reason: String = "") {
        watch.isCompacted = compacted > 0
        if !watch.isCompacted {
            watch.stream.forget(watch)
            _ = watch.stream.paused.remove(watch.id)
            leave(watch.listener)
        }
        var response = Wire.Etcd.WatchResponse(etcdHeader(revision: revision), id: watch.id)
        (response.isCanceled, response.compacted, response.reason) = (true, compacted, reason)
        watch.stream.call.send(codec.encode(response))
    }

    private func drop(_ stream: EtcdWatchStream) {
        let watches = stream.watches.values.map(\.listener)
        stream.watches = [:]
        for first in stride(from: 0, to: watches.count, by: 1_000) {
            // Their stream must outlive them.
            postpone(for: stream.call) { [self] in
                withExtendedLifetime(stream) { for id in watches[first...].prefix(1_000) { leave(id) } }
            }
        }
    }

    func end(_ stream: EtcdWatchStream, _ status: Status) {
        drop(stream)
        stream.call.fail(status)
    }
}

// What watches are told.
extension Member {
    /// Encoded once for all who hear the same.
    func etcdEvents(_ news: WatchNews) -> [Bytes] { codec.encodeEtcdEvents(news.changes, partBytes: Self.etcdFragmentBytes) }

    func tell(_ watch: EtcdWatch, _ news: WatchNews, _ events: @autoclosure () -> [Bytes]) {
        // More news of the turn in which it was paused: it will read that from the history.
        guard watch.next == nil, !watch.stream.call.isClosed else { return }
        let stream = watch.stream
        switch news.ending {
        // From there on it can be had: many clients go on there.
        case .compacted: return cancel(watch, at: node.replica.revision, compacted: node.replica.earliestChange)
        case .forbidden(let refusal): return cancel(watch, at: node.replica.revision, reason: Status(etcd: refusal).etcdReason)
        // etcd's Go client goes on at another member. Here a waiter for a lock would hold up all behind it.
        case .leaderless where node.replica.lagsByDisk: return end(stream, EtcdStatus.noConnection)
        case .leaderless where stream.needsLeader: return end(stream, EtcdStatus.noLeader)
        case .leaderless: return begin(watch, from: news.revision + 1)
        case nil: break
        }
        var response = Wire.Etcd.WatchResponse(etcdHeader(revision: news.revision), id: watch.id)
        if news.changes.isEmpty {
            if news.isCommon {
                // The client takes it for all watches of the stream. As from etcd, it gets no answer while one of them is behind.
                guard stream.paused.isEmpty, !stream.isGrowing else { return }
                response.id = Wire.Etcd.WatchResponse.noWatch
            } else {
                guard watch.wantsProgress, loop.now - watch.toldAt >= Self.etcdProgressInterval else { return }
                watch.toldAt = loop.now
            }
            return stream.call.send(codec.encode(response))
        }
        guard stream.call.isWritable, stream.call.hasRoom, !stream.isEncoding, etcdEventBytes < Self.etcdEventBytesPerTurn else {
            return pause(watch, at: news.changes[0].revision)
        }
        watch.toldAt = loop.now
        // Only a watcher that reads by itself gets more than a turn's worth.
        let size = news.watchers.count > 1 ? 0 : news.changes.reduce(0) { $0 + $1.mostEtcdBytes }
        if size > Self.mostEtcdEventBytes {
            cancel(watch, at: news.revision, reason: "etcdserver: a revision is too large to be told")
        } else if size > Self.largeEtcdEventBytes {
            guard etcdEventBytesOnThreads < Self.etcdEventBytesPerTurn else { return pause(watch, at: news.changes[0].revision) }
            tellLarge(watch, news, response, size: size)
        } else {
            watch.answer(response, events(), codec) { message in
                etcdEventBytes += message.count
                stream.call.send(message)
            }
        }
    }

    /// Encodes on a thread where nobody waits for it.
    private func tellLarge(_ watch: EtcdWatch, _ news: WatchNews, _ response: Wire.Etcd.WatchResponse, size: Int) {
        let stream = watch.stream
        stream.isEncoding = true
        pause(watch, at: news.revision + 1)
        let isUnderWay = loop.work {
            var messages: [Bytes] = []
            let codec = Wire.Codec()
            watch.answer(response, codec.encodeEtcdEvents(news.changes, partBytes: Self.etcdFragmentBytes), codec) { messages.append($0) }
            return messages
        } then: { [self] (messages: [Bytes]) in
            stream.isEncoding = false
            etcdEventBytesOnThreads -= size
            if stream.watches[watch.id] === watch { messages.forEach(stream.call.send) }
            if stream.call.isWritable { resume(stream) }
        }
        if isUnderWay { etcdEventBytesOnThreads += size } else { end(stream, EtcdStatus.tooManyRequests) }
    }

    /// Its client reads slowly. Nothing is kept for it: it reads on from the history, when there is room.
    private func pause(_ watch: EtcdWatch, at revision: UInt64) {
        input.turn.watches.append(.end(watch.listener))
        watch.next = revision
        watch.stream.paused.append(watch)
        let (stream, call) = (watch.stream, watch.stream.call)
        guard call.isWritable, !stream.waitsForRoom else { return }
        stream.waitsForRoom = true
        call.whenRoom { [unowned self] in
            stream.waitsForRoom = false
            resume(stream)
        }
    }

    private func resume(_ stream: EtcdWatchStream) {
        guard !stream.isEncoding else { return }
        let paused = stream.paused.all
        stream.paused = Line()
        for watch in paused where stream.watches[watch.id] === watch {
            if let next = watch.next.take() { begin(watch, from: next) }
        }
    }
}

extension KeyChange {
    fileprivate var mostEtcdBytes: Int { 64 + key.count + (now?.value.mostAnswerBytes ?? 0) + (before?.value.mostAnswerBytes ?? 0) }
}

extension EtcdWatch {
    /// One message with all events, or one for each part of them. On any thread.
    fileprivate func answer(_ response: Wire.Etcd.WatchResponse, _ events: [Bytes], _ codec: Wire.Codec, _ send: (Bytes) -> Void) {
        guard takesFragments else { return send(codec.encode(response, events: events)) }
        var response = response
        for (place, part) in events.enumerated() {
            response.isFragment = place < events.count - 1
            send(codec.encode(response, events: [part]))
        }
    }
}
