import Base
import EventLoop
import GRPC
import Keyspace
import Wire

/// The answer to Backup: one moment of the store, encoded on libuv's pool a piece at a time and sent as fast as the client
/// reads. Beside the frozen version, which shares with the store all that has not changed since, a few pieces are in memory.
///
/// Confined to the member's loop.
final class BackupStream {
    /// A client that has not read for so many seconds is given up; sooner when another client needs its place.
    private static let patience: UInt64 = 60
    private static let patienceWhenFull: UInt64 = 5

    private let call: Call
    private let loop: Loop
    private let encode: Backups.Encode
    private let impatience: EventLoop.Timer
    /// Nil while a piece is being encoded, and at the end.
    private var encoder: BackupPieces?
    /// When the last piece was sent, unless the next one is being encoded.
    private var waitsSince = Instant.never

    init(_ call: Call, _ encoder: consuming BackupEncoder, hasSum: Bool, _ encode: @escaping Backups.Encode) {
        (self.call, self.encode, loop) = (call, encode, call.store.loop)
        self.encoder = BackupPieces(encoder, hasSum: hasSum)
        impatience = EventLoop.Timer(loop) { call.fail(Status(.resourceExhausted, "nothing was read for \(Self.patience) seconds")) }
        call.whenEnded { [self] in
            impatience.close()
            if let rest = self.encoder.take() { loop.letGo(of: rest) }
        }
        call.exchange.onWritable = advance
        advance()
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

    /// Has the next piece encoded, when there is room for it.
    private func advance() {
        guard call.exchange.isWritable, let encoder = encoder.take() else { return }
        impatience.stop()
        waitsSince = .never
        if !loop.work({ Encoded(encoder) }, then: send) { send(Encoded(encoder)) }
    }

    private func send(_ encoded: Encoded) {
        guard let piece = encoded.piece, let rest = encoded.rest else { return call.finish() }
        guard !call.isClosed else { return loop.letGo(of: rest) }
        encoder = rest
        call.send(encode(rest.labelled(piece), rest.bytesLeft))
        impatience.start(after: .seconds(Self.patience))
        waitsSince = loop.now
        advance()
    }

    /// Ends this backup in favour of another one, if its client has stopped reading.
    func giveWay() {
        guard loop.now > waitsSince, loop.now - waitsSince >= .seconds(Self.patienceWhenFull) else { return }
        call.fail(Status(.resourceExhausted, "nothing was read for \(Self.patienceWhenFull) seconds, and another backup needs the slot"))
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
