import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Server
import Watch
import Wire

/// One watch on an `EtcdWatchStream`. It turns the store's news into etcd's responses.
final class EtcdWatch: WatchListener, Identifiable, @unchecked Sendable {
    /// Bytes of one fragment: what etcd lets a request have, and a little.
    private static let fragmentBytes = 2 << 20

    private let stream: EtcdWatchStream
    let id: Int64
    let request: WatchRequest
    let wantsProgress: Bool
    let takesFragments: Bool
    /// The revision that the client asked to start at; 0: the present.
    let start: UInt64
    /// As the store knows it.
    var listener = WatchID(0)
    /// It ended because what it wanted to hear is compacted. As in etcd it keeps its id until the client cancels it.
    var isCompacted = false
    /// The user who created it. As in etcd, a watch outlives that user's token.
    private let user: Caller
    /// The revision from which etcd's Go client would resume it after losing the stream.
    private var resumesAt: UInt64
    /// All its events through this revision are sent. Nil until the replica has reported since the watch last began.
    private var sentThrough: UInt64?
    /// When it last heard something.
    private var toldAt = Loop.now
    /// Where it goes on; nil unless it is paused.
    private var next: UInt64?

    private var call: Call { stream.call }
    private var store: Store { stream.call.store }

    init(_ stream: EtcdWatchStream, id: Int64, _ keys: KeyRange, _ wanted: Wire.Etcd.WatchCreation, at revision: UInt64) {
        (self.stream, self.id, user) = (stream, id, stream.call.store.gate.user(of: stream.call))
        request = WatchRequest(keys, wantsBefore: wanted.wantsBefore, only: wanted.only, isWhole: true)
        (wantsProgress, takesFragments, start) = (wanted.wantsProgress, wanted.takesFragments, UInt64(clamping: wanted.from))
        resumesAt = start == 0 ? revision : start
    }

    func begin(from revision: UInt64) {
        (stream.isGrowing, sentThrough) = (true, nil)
        store.watches.begin(listener, request, from: revision, as: user)
    }

    func end(_ failure: Failure) { call.fail(failure) }

    func hear(_ shared: SharedNews) {
        // More news of the turn in which it was paused: it will read that from the history.
        guard next == nil, !call.isClosed else { return }
        let news = shared.news
        if let ending = news.ending { return hear(ending, after: news.revision) }
        let response = Wire.Etcd.WatchResponse(call.header(news.revision), id: id)
        if let reader = news.large {
            guard stream.output.takesLarge else { return pause(at: news.revision) }
            stream.output.send(LargeWatchResponse(reader, for: self, head: response))
            resumesAt = news.revision + 1
            stream.advance()
        } else if let last = news.changes.last {
            // Each watch gets a copy of its own. Those that a turn has no memory for read on by themselves.
            let hasRoom = stream.output.hasRoom(forBytes: news.changes.reduce(0) { $0 + $1.size })
            guard hasRoom, store.watches.bytesCopied < store.ledger.limit(.outbound) / 8 else { return pause(at: news.changes[0].revision) }
            send(response, shared.encoded(as: .etcd) { call.codec.encodeEtcdEvents($0.changes, partBytes: Self.fragmentBytes) })
            (toldAt, resumesAt) = (Loop.now, last.revision + 1)
        } else if news.isCommon {
            // The client takes it for all watches of the stream. As from etcd, it gets no answer while one of them is behind.
            guard stream.paused.isEmpty, !stream.isGrowing else { return }
            return stream.send(Wire.Etcd.WatchResponse(response.header, id: Wire.Etcd.WatchResponse.noWatch))
        } else if isProgressDue, news.revision >= start {
            sendProgress(news.revision)
        }
        sentThrough = news.revision
    }

    private func hear(_ ending: WatchNews.Ending, after revision: UInt64) {
        switch ending {
        // From there on it can be had: many clients go on there.
        case .compacted: stream.cancel(self, at: store.revision, compacted: store.earliestChange)
        case .forbidden(let refusal): stream.cancel(self, at: store.revision, reason: Status(etcd: refusal).etcdReason)
        // etcd's Go client goes on at another member. Here a waiter for a lock would hold up all behind it.
        case .leaderless where store.cluster.lagsByDisk: call.fail(EtcdStatus.noConnection)
        case .leaderless where stream.needsLeader: call.fail(store.cluster.leader == nil ? EtcdStatus.noLeader : EtcdStatus.noConnection)
        case .leaderless: begin(from: revision + 1)
        }
    }

    /// One message with all events, or one for each part of them.
    private func send(_ response: Wire.Etcd.WatchResponse, _ events: [Bytes]) {
        store.watches.bytesCopied += events.reduce(0) { $0 + $1.count }
        guard takesFragments else { return stream.output.send(call.codec.encode(response, events: events)) }
        var response = response
        for (place, part) in events.enumerated() {
            response.isFragment = place < events.count - 1
            stream.output.send(call.codec.encode(response, events: [part]))
        }
    }

    /// Its client reads slowly. Nothing is kept for it: it reads on from the history, when there is room.
    private func pause(at revision: UInt64) {
        store.watches.tell(.end(listener))
        next = revision
        stream.paused.append(self)
        stream.advance()
    }

    func resume() { if let next = next.take() { begin(from: next) } }

    // MARK: Progress

    var isProgressDue: Bool { wantsProgress && Loop.now - toldAt >= stream.progressInterval && stream.output.isWritable }

    func sendLastProgress() {
        guard next == nil, let sentThrough else { return }
        let revision = store.watches.progress(of: listener) ?? sentThrough
        if revision >= resumesAt { sendProgress(revision) }
    }

    private func sendProgress(_ revision: UInt64) {
        (toldAt, resumesAt) = (Loop.now, revision + 1)
        stream.send(Wire.Etcd.WatchResponse(call.header(revision), id: id))
    }
}
