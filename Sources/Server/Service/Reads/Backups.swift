import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Replica
import TLS
import Wire

/// The backups that this member is sending. They are few: what changes meanwhile is kept twice, for as long as the slowest takes.
public final class Backups {
    /// `bytesLeft`: etcd's `remaining_bytes`.
    public typealias Encode = (Wire.BackupPiece, _ bytesLeft: Int) -> Bytes

    private enum Format { case native, nativeWithSum, etcd }

    /// Bytes of one piece, but for its head.
    private static let pieceBytes = 128 << 10
    /// How long etcd's Snapshot call waits for this member to catch up with a leader.
    private static let quorumPatience = Interval.seconds(2)

    private let log: Logger
    private var streams: [BackupStream] = []

    init(log: Logger) { self.log = log }

    public func send(_ call: Call, encode: @escaping Encode) {
        if makeRoom(for: call) { begin(call, .linearizable, as: .native, encode) }
    }

    /// Sends a bbolt file and a SHA-256, as etcd's clients expect. etcd's recovery from a lost quorum starts with a snapshot of a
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
            // `swiftwater backup --allow-stale` makes this call too, and its released versions read only the native format.
            let isOwnClient = call.exchange.metadata("user-agent") == "swiftwater"
            begin(call, .local, as: isOwnClient ? .nativeWithSum : .etcd, encode)
        }
    }

    private func makeRoom(for call: Call) -> Bool {
        let limit = call.store.ledger.limit(.backups)
        for stream in streams where streams.count >= limit { stream.giveWay() }
        if streams.count >= limit { call.fail(call.store.ledger.refusal(.backups)) }
        return streams.count < limit
    }

    /// A call that still waits for its version of the store costs nothing, and holds no place.
    private func begin(_ call: Call, _ freshness: Freshness, as format: Format, _ encode: @escaping Encode) {
        let store = call.store
        store.freeze(call, freshness, for: .inspect) { [self] keyspace, version, _ in
            guard call.hold(.backups) else { return call.fail(store.ledger.refusal(.backups)) }
            // Its term may be out of the log by now, when a snapshot has just been installed.
            guard let content = store.engine.node.replica.encoder(of: keyspace.restorable, chunkBytes: Self.pieceBytes) else {
                call.fail(Status(.unavailable, "this member's state has just been replaced: try again"))
                return store.loop.letGo(of: keyspace)
            }
            let encoder = BackupEncoder(content, cluster: store.cluster.id, member: store.cluster.memberID, takenMs: wallMilliseconds())
            // Neither format has history.
            store.versions.narrow(version, to: KeyScan(.prefix("")))
            let source: any BackupSource
            if format == .etcd {
                if let warning = keyspace.auth.etcdLockoutWarning { log.warning("\(warning)") }
                source = EtcdBackup(keyspace, origin: BackupOrigin(head: encoder.head, content: content.head), pieceBytes: Self.pieceBytes)
            } else {
                source = NativeBackup(encoder, hasSum: format == .nativeWithSum)
            }
            let stream = BackupStream(call, source, of: version, encode, log: log)
            store.versions.whenTooOld(version, stream.cancelForMemory)
            streams.append(stream)
            call.whenEnded { [self] in streams.removeAll { $0 === stream } }
        }
    }
}
