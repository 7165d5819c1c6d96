import Base
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Replica
import Wire

/// The answer to Backup: one moment of the store, encoded on libuv's pool a piece at a time and sent as fast as the client
/// reads. Beside the frozen version, which shares with the store all that has not changed since, a few pieces are in memory.
///
/// Confined to the member's loop.
final class BackupStream: @unchecked Sendable {
    /// Bytes of one piece, but for its head.
    static let pieceBytes = 128 << 10
    /// Backups that one member sends at a time: what changes meanwhile is kept twice, for as long as the slowest takes. Those that
    /// still wait for their moment cost nothing, and do not count.
    static let limit = 2
    /// A client that has not read for so long is given up.
    static let patience = Interval.seconds(60)
    /// The same when another client needs its place.
    static let patienceWhenFull = Interval.seconds(5)
    /// How long etcd's Snapshot call waits for this member to catch up with a leader.
    static let quorumPatience = Interval.seconds(2)

    private let call: ServerCall
    private unowned let member: Member
    /// Whether it goes out as etcd's Snapshot.
    private let isEtcd: Bool
    /// Nil while a piece is being encoded, and at the end.
    private var encoder: BackupPieces?
    private var impatience: EventLoop.Timer?
    /// When the last piece was sent, unless the next one is being encoded.
    private var waitsSince = Instant.never
    private var hasEnded = false

    init(_ call: ServerCall, of member: Member, isEtcd: Bool) {
        self.call = call
        self.member = member
        self.isEtcd = isEtcd
    }

    /// The encoder goes on to the pool and comes back with a piece; nil at its end, and then the frozen version has gone.
    private struct Encoded: Sendable {
        var piece: Bytes?
        var rest: BackupPieces?

        init(_ encoder: consuming BackupPieces) {
            piece = encoder.next()
            rest = piece == nil ? nil : encoder
        }
    }

    func receive(_ result: Answer.Result, _ member: isolated Member) {
        switch result.frozen {
        case .success(let keyspace):
            // Its term may be out of the log by now, when a snapshot has just been installed.
            let isFull = member.backups.count >= Self.limit
            guard !call.isClosed, !isFull, let content = member.node.replica.encoder(of: keyspace, chunkBytes: Self.pieceBytes) else {
                hasEnded = true
                if !call.isClosed {
                    call.fail(isFull ? .manyBackups : Status(.unavailable, "this member has just got a new state: try again"))
                }
                return member.loop.letGo(of: keyspace)
            }
            member.backups.append(self)
            let identity = member.node.identity
            encoder = BackupPieces(
                BackupEncoder(content, cluster: identity.cluster, member: identity.member, takenMs: wallMilliseconds()), hasSum: isEtcd)
            // The call keeps this alive from here on.
            call.onCancel = { self.end(nil) }
            call.onWritable = { self.member.assumeIsolated { self.advance($0) } }
            let impatience = EventLoop.Timer(member.loop) { [unowned self] in
                end(Status(.resourceExhausted, "nothing was read for \(Self.patience.milliseconds / 1000) seconds"))
            }
            self.impatience = impatience
            advance(member)
        case .failure(let failure):
            hasEnded = true
            call.fail(failure)
        }
    }

    /// Has the next piece encoded, when there is room for it.
    private func advance(_ member: isolated Member) {
        guard !hasEnded, call.isWritable, let encoder = encoder.take() else { return }
        impatience?.stop()
        waitsSince = .never
        let isUnderWay = member.loop.work({ Encoded(encoder) }) { [self] encoded in
            self.member.assumeIsolated { send(encoded, $0) }
        }
        if !isUnderWay { send(Encoded(encoder), member) }
    }

    private func send(_ encoded: Encoded, _ member: isolated Member) {
        guard !hasEnded else {
            if let rest = encoded.rest { member.loop.letGo(of: rest) }
            return
        }
        guard let piece = encoded.piece, let rest = encoded.rest else { return end(.ok) }
        encoder = rest
        call.send(isEtcd ? member.codec.encodeEtcdSnapshot(piece, left: rest.bytesLeft) : member.codec.encode(rest.labelled(piece)))
        impatience?.start(after: Self.patience)
        waitsSince = member.loop.now
        advance(member)
    }

    /// Ends this backup in favour of another one, if its client has stopped reading.
    fileprivate func giveWay(at now: Instant) {
        guard now > waitsSince, now - waitsSince >= Self.patienceWhenFull else { return }
        let seconds = Self.patienceWhenFull.milliseconds / 1000
        end(Status(.resourceExhausted, "nothing was read for \(seconds) seconds, and another backup needs the place"))
    }

    /// `status` nil: the client has gone.
    private func end(_ status: Status?) {
        guard !hasEnded else { return }
        hasEnded = true
        impatience?.close()
        impatience = nil
        member.assumeIsolated { member in
            member.backups.removeAll { $0 === self }
            if let encoder = encoder.take() { member.loop.letGo(of: encoder) }
        }
        guard let status, !call.isClosed else { return }
        if status.code == .ok { call.finish() } else { call.fail(status) }
    }
}

/// A backup in pieces; for etcd's clients whole sectors, and a SHA-256 behind them.
private struct BackupPieces: Sendable {
    private var encoder: BackupEncoder
    private var sum: SHA256?
    private var bytes = 0

    init(_ encoder: consuming BackupEncoder, hasSum: Bool) {
        self.encoder = encoder
        sum = hasSum ? SHA256() : nil
    }

    mutating func next() -> Bytes? {
        if let piece = encoder.next() {
            bytes += piece.count
            sum?.add(piece)
            return piece
        }
        guard var sum = sum.take() else { return nil }
        let zeros = Bytes([UInt8](repeating: 0, count: -bytes & (BackupFormat.sectorBytes - 1)))
        sum.add(zeros)
        return zeros.appending(sum.finish())
    }

    /// About: nobody knows before it is encoded. 0 at the end.
    var bytesLeft: Int { sum == nil ? 0 : 1 + bytes / max(1, encoder.keysGiven) * (encoder.keyCount - encoder.keysGiven) }

    func labelled(_ piece: Bytes) -> Wire.BackupPiece {
        Wire.BackupPiece(
            data: piece, keys: UInt64(encoder.keysGiven), totalKeys: UInt64(encoder.keyCount), index: encoder.head.index)
    }
}

extension Member {
    func beginBackup(_ call: ServerCall, forEtcd isEtcd: Bool = false) {
        let now = loop.now
        for stream in backups where backups.count >= BackupStream.limit { stream.giveWay(at: now) }
        guard backups.count < BackupStream.limit else { return call.fail(.manyBackups) }
        let stream = BackupStream(call, of: self, isEtcd: isEtcd)
        guard isEtcd else { return ask(.freeze(.linearizable, for: .inspect), by: call, for: .backup(stream)) }
        // etcd's recovery from a lost quorum starts with a snapshot of a survivor, so this call does not fail without a leader.
        let waiter = PendingCalls.Waiter.then { [self] answer in
            guard !call.isClosed else { return }
            if case .failed = answer {
                log.warning(
                    "sending a snapshot that no quorum has confirmed: it may lack acknowledged writes",
                    metadata: ["revision": "\(node.replica.revision)"])
            }
            ask(.freeze(.local, for: .inspect), by: call, for: .backup(stream))
        }
        ask(Self.presentRevision, deadline: now + BackupStream.quorumPatience, as: .member, for: waiter)
    }
}

extension Status {
    fileprivate static let manyBackups = Status(
        .resourceExhausted, "this member has \(BackupStream.limit) backups under way: ask another, or later")
}
