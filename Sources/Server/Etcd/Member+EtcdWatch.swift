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
    /// For the requests of one stream in one turn.
    private static let etcdWatchTime = Interval.milliseconds(2)
    /// Two keys, and a little.
    private static let etcdWatchRequestBytes = 132 << 10

    func registerEtcdWatch() {
        server.register(stream: "/etcdserverpb.Watch/Watch", maxMessageBytes: Self.etcdWatchRequestBytes) { [unowned self] call in
            guard admitsEtcd(call) else { return }
            let stream = EtcdWatchStream(call)
            etcdStreams.watching[ObjectIdentifier(stream)] = stream
            call.countAsLongLived()
            call.onCancel = { [unowned self] in drop(stream) }
            call.onWritable = { [unowned self] in advance(stream) }
            call.onHalfClose = { [unowned self] in
                stream.isHalfClosed = true
                advance(stream)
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
        // A read would only wait for a leader, and fail.
        if hasLostLeader { return postpone(for: stream.call) { [self] in obeyRequests(of: stream, at: node.replica.revision) } }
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
        advance(stream)
        obeyRequests(of: stream)
    }

    private func obey(_ request: Wire.Etcd.WatchRequest, on stream: EtcdWatchStream, at revision: UInt64) {
        switch request {
        case .create(let wanted): create(wanted, on: stream, at: revision)
        case .cancel(let id): if let watch = stream.watches[id] { cancel(watch, at: revision) }
        // etcd does not answer while a watch is compacted or has yet to start: the answer would speak for that watch too.
        case .progress where stream.watches.values.contains(where: { $0.start > revision || $0.isCompacted }): break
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
            return stream.output.send(codec.encode(response))
        }
        response.id = wanted.id == 0 ? stream.freeID() : wanted.id
        stream.output.send(codec.encode(response))
        let request = WatchRequest(keys, wantsBefore: wanted.wantsBefore, only: wanted.only, isWhole: true)
        let watch = EtcdWatch(stream, id: response.id, request, wanted, user: user(of: stream.call), now: loop.now)
        watch.resumesAt = watch.start == 0 ? revision : watch.start
        watch.listener = WatchID(listeners.add(.etcd(watch)))
        stream.watches[watch.id] = watch
        // Every store begins at revision 1: no change is older than 2.
        begin(watch, from: wanted.from == 0 ? revision + 1 : UInt64(max(wanted.from, 2)))
    }

    private func begin(_ watch: EtcdWatch, from revision: UInt64) {
        (watch.stream.isGrowing, watch.sentThrough) = (true, nil)
        begin(watch.listener, watch.request, from: revision)
    }

    /// In etcd's words; nil when there is nothing against it.
    private func refusal(of wanted: Wire.Etcd.WatchCreation, on stream: EtcdWatchStream) -> String? {
        guard wanted.from >= 0 else { return EtcdStatus.compacted.message }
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
        watch.stream.output.send(codec.encode(response))
    }

    func drop(_ stream: EtcdWatchStream) {
        etcdStreams.watching[ObjectIdentifier(stream)] = nil
        stream.output.discard()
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
        case .leaderless where stream.needsLeader:
            return end(stream, node.replica.leader == nil ? EtcdStatus.noLeader : EtcdStatus.noConnection)
        case .leaderless: return begin(watch, from: news.revision + 1)
        case nil: break
        }
        let response = Wire.Etcd.WatchResponse(etcdHeader(revision: news.revision), id: watch.id)
        if let reader = news.large {
            guard stream.output.takesLarge else { return pause(watch, at: news.revision) }
            stream.output.send(LargeWatchResponse(reader, for: watch, head: response))
            watch.resumesAt = news.revision + 1
            advance(stream)
        } else if let last = news.changes.last {
            // Each watch gets a copy of its own. Those that a turn has no memory for read on by themselves.
            let hasRoom = stream.output.hasRoom(forBytes: news.changes.reduce(0) { $0 + $1.size })
            guard hasRoom, etcdEventBytes < etcdStreams.eventBytesPerTurn else { return pause(watch, at: news.changes[0].revision) }
            watch.answer(response, events(), codec) { message in
                etcdEventBytes += message.count
                stream.output.send(message)
            }
            (watch.toldAt, watch.resumesAt) = (loop.now, last.revision + 1)
        } else if news.isCommon {
            // The client takes it for all watches of the stream. As from etcd, it gets no answer while one of them is behind.
            guard stream.paused.isEmpty, !stream.isGrowing else { return }
            return stream.output.send(codec.encode(Wire.Etcd.WatchResponse(response.header, id: Wire.Etcd.WatchResponse.noWatch)))
        } else if isProgressDue(watch), news.revision >= watch.start {
            sendProgress(news.revision, to: watch)
        }
        watch.sentThrough = news.revision
    }

    func sendProgress(_ revision: UInt64, to watch: EtcdWatch) {
        (watch.toldAt, watch.resumesAt) = (loop.now, revision + 1)
        watch.stream.output.send(codec.encode(Wire.Etcd.WatchResponse(etcdHeader(revision: revision), id: watch.id)))
    }

    /// Its client reads slowly. Nothing is kept for it: it reads on from the history, when there is room.
    private func pause(_ watch: EtcdWatch, at revision: UInt64) {
        input.turn.watches.append(.end(watch.listener))
        watch.next = revision
        watch.stream.paused.append(watch)
        advance(watch.stream)
    }

    /// Schedules whatever the stream can do next. Called after each change to its requests or its output.
    private func advance(_ stream: EtcdWatchStream) {
        let call = stream.call
        guard !call.isClosed else { return }
        guard !stream.isSpent else {
            // jetcd closes a watcher this way, and never cancels the stream.
            drop(stream)
            return call.finish()
        }
        stream.holdOrResume()
        guard call.isWritable, !stream.isScheduled, stream.output.hasBacklog || !stream.paused.isEmpty else { return }
        stream.isScheduled = true
        if call.hasRoom { postponeStep(stream) } else { call.whenRoom { [unowned self] in postponeStep(stream) } }
    }

    private func postponeStep(_ stream: EtcdWatchStream) { postpone(for: stream.call) { [self] in step(stream) } }

    private func step(_ stream: EtcdWatchStream) {
        stream.isScheduled = false
        guard !stream.call.isClosed else { return }
        if stream.call.hasRoom {
            do { try stream.output.step(codec) } catch { return end(stream, error) }
        }
        if !stream.output.hasBacklog { resume(stream) }
        advance(stream)
    }

    private func resume(_ stream: EtcdWatchStream) {
        let paused = stream.paused.all
        stream.paused = Line()
        for watch in paused where stream.watches[watch.id] === watch {
            if let next = watch.next.take() { begin(watch, from: next) }
        }
    }
}

extension EtcdWatch {
    /// One message with all events, or one for each part of them.
    fileprivate func answer(_ response: Wire.Etcd.WatchResponse, _ events: [Bytes], _ codec: Wire.Codec, _ send: (Bytes) -> Void) {
        guard takesFragments else { return send(codec.encode(response, events: events)) }
        var response = response
        for (place, part) in events.enumerated() {
            response.isFragment = place < events.count - 1
            send(codec.encode(response, events: [part]))
        }
    }
}
