import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Replica
import Wire

/// The backups that this member is sending. They are few: what changes meanwhile is kept twice, for as long as the slowest takes.
public final class Backups {
    /// `bytesLeft`: an estimate for etcd's clients; 0 with the last piece.
    public typealias Encode = (Wire.BackupPiece, _ bytesLeft: Int) -> Bytes

    /// Bytes of one piece, but for its head.
    private static let pieceBytes = 128 << 10
    /// How long etcd's Snapshot call waits for this member to catch up with a leader.
    private static let quorumPatience = Interval.seconds(2)

    private let log: Logger
    private var streams: [BackupStream] = []

    init(log: Logger) { self.log = log }

    public func send(_ call: Call, encode: @escaping Encode) {
        if makeRoom(for: call) { begin(call, .linearizable, hasSum: false, encode) }
    }

    /// Sends whole sectors and a SHA-256, as etcd's clients expect. etcd's recovery from a lost quorum starts with a snapshot of a
    /// survivor, so this does not fail without a leader.
    public func sendSnapshot(_ call: Call, encode: @escaping Encode) {
        guard makeRoom(for: call) else { return }
        call.store.requests.submitAsMember(.presentRevision, for: call) {
            $0.deadline = call.store.loop.now + Self.quorumPatience
        } then: { [self] answer in
            guard !call.isClosed else { return }
            if case .failed = answer.result {
                log.warning(
                    "sending a snapshot that no quorum has confirmed: it may lack acknowledged writes",
                    metadata: ["revision": "\(call.store.revision)"])
            }
            begin(call, .local, hasSum: true, encode)
        }
    }

    private func makeRoom(for call: Call) -> Bool {
        let limit = call.store.ledger.limit(.backups)
        for stream in streams where streams.count >= limit { stream.giveWay() }
        if streams.count >= limit { call.fail(call.store.ledger.refusal(.backups)) }
        return streams.count < limit
    }

    /// A call that still waits for its version of the store costs nothing, and holds no place.
    private func begin(_ call: Call, _ freshness: Freshness, hasSum: Bool, _ encode: @escaping Encode) {
        let store = call.store
        store.freeze(call, freshness, for: .inspect) { [self] keyspace, _ in
            guard call.hold(.backups) else { return call.fail(store.ledger.refusal(.backups)) }
            // Its term may be out of the log by now, when a snapshot has just been installed.
            guard let content = store.engine.node.replica.encoder(of: keyspace, chunkBytes: Self.pieceBytes) else {
                call.fail(Status(.unavailable, "this member's state has just been replaced: try again"))
                return store.loop.letGo(of: keyspace)
            }
            let encoder = BackupEncoder(content, cluster: store.cluster.id, member: store.cluster.memberID, takenMs: wallMilliseconds())
            let stream = BackupStream(call, encoder, hasSum: hasSum, encode)
            streams.append(stream)
            call.whenEnded { [self] in streams.removeAll { $0 === stream } }
        }
    }
}
