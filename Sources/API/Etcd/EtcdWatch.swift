import Admission
import Base
import GRPC
import Keyspace
import Server
import Watch
import Wire

/// One watch on an `EtcdWatchStream`. It encodes etcd's responses, as its `WatchStream` decides.
final class EtcdWatch: WatchListener {
    private let stream: EtcdWatchStream
    let id: Int64
    var feed: WatchFeed
    let form: WatchRequest.Form
    let takesFragments: Bool
    let wantsProgress: Bool

    private var call: Call { stream.call }
    private var store: Store { stream.call.store }

    init(_ stream: EtcdWatchStream, id: Int64, _ wanted: Wire.Etcd.WatchCreation) {
        self.stream = stream
        self.id = id
        feed = WatchFeed(start: UInt64(clamping: wanted.from), takesAllProgress: false)
        form = WatchRequest.Form(wantsBefore: wanted.wantsBefore, only: wanted.only, isWhole: true)
        takesFragments = wanted.takesFragments
        wantsProgress = wanted.wantsProgress
    }

    func end(_ failure: Failure) { call.fail(failure) }

    func hear(_ shared: SharedNews) {
        guard !call.isClosed else { return }
        let (news, output) = (shared.news, stream.output)
        let step = stream.state.hear(news, for: &feed, hasRoom: hasRoom(for: shared), isWritable: output.isWritable)
        var response: Wire.Etcd.WatchResponse { Wire.Etcd.WatchResponse(call.header(news.revision), id: id) }
        switch step {
        case .nothing: break
        case .pause(let input):
            store.watches.tell(input)
            stream.advance()
        case .changes:
            store.watches.sentEvents += news.changes.count
            send(response, shared.encoded(as: .etcd) { $0.fragments(EtcdWatchOutput.limits).map(call.codec.encodeEtcdEvents) })
        case .large(let reader):
            output.send(reader, for: self, head: response)
            stream.advance()
        case .progress: stream.send(response)
        case .commonProgress: stream.send(Wire.Etcd.WatchResponse(response.header, id: Wire.Etcd.WatchResponse.noWatch))
        // From there on it can be had: many clients go on there.
        case .end(.compacted): stream.cancel(self, at: store.revision, compacted: store.earliestChange)
        // A token belongs to the stream. With this code, etcd's clients sign in and resume on a new one.
        case .end(.forbidden(.anonymous)): call.fail(Status(.unavailable, "authentication has been enabled: sign in and watch again"))
        case .end(.forbidden(let refusal)): stream.cancel(self, at: store.revision, reason: Status(etcd: refusal).etcdReason)
        // After the second of these, etcd's Go client goes on at another member.
        case .end(.leaderless):
            let isLeaderless = stream.needsLeader && store.cluster.leader == nil && !store.cluster.lagsByDisk
            call.fail(isLeaderless ? EtcdStatus.noLeader : EtcdStatus.noConnection)
        }
    }

    /// Each watch gets a copy of its own. Those that a turn has no memory for read on by themselves.
    private func hasRoom(for shared: SharedNews) -> Bool {
        guard shared.news.large == nil else { return stream.output.takesLarge }
        guard stream.output.hasRoom(forBytes: shared.changeBytes), store.watches.bytesCopied < store.ledger.limit(.outbound) / 8 else {
            return false
        }
        let isAdmitted = store.pacer.admits(shared.changeBytes, on: call)
        if !isAdmitted { stream.isPaced = true }
        return isAdmitted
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

    func sendLastProgress() {
        guard let revision = stream.state.lastProgress(of: feed, known: store.watches.progress(of: feed.id)) else { return }
        stream.send(Wire.Etcd.WatchResponse(call.header(revision), id: id))
    }
}
