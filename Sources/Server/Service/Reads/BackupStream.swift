import Base
import EventLoop
import GRPC
import Logging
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
    private let version: RequestID
    private let loop: Loop
    private let encode: Backups.Encode
    private let impatience: EventLoop.Timer
    private let shuttle = Shuttle()
    private let log: Logger
    private var progress: ProgressLog
    private var bytesSent = 0
    /// The pool is using the shuttle.
    private var isEncoding = false
    /// When the last piece was sent, unless the next one is being encoded.
    private var waitsSince = Instant.never

    init(_ call: Call, _ source: any BackupSource, of version: RequestID, _ encode: @escaping Backups.Encode, log: Logger) {
        (self.version, self.log, progress) = (version, log, ProgressLog(log))
        (self.call, self.encode, loop) = (call, encode, call.store.loop)
        shuttle.source = source
        impatience = EventLoop.Timer(loop) { call.fail(Status(.resourceExhausted, "nothing was read for \(Self.patience) seconds")) }
        call.whenEnded { [self] in
            impatience.close()
            release()
        }
        call.exchange.onWritable = advance
        advance()
    }

    /// Has the next piece encoded, when there is room for it.
    private func advance() {
        guard call.exchange.isWritable, !isEncoding, !call.isClosed else { return }
        isEncoding = true
        impatience.stop()
        waitsSince = .never
        if !loop.work({ [shuttle] in shuttle.next() }, then: send) { send(shuttle.next()) }
    }

    private func send(_ next: (piece: Wire.BackupPiece, bytesLeft: Int)?) {
        isEncoding = false
        guard !call.isClosed else { return release() }
        guard let next else { return call.finish() }
        impatience.start(after: .seconds(Self.patience))
        waitsSince = loop.now
        call.store.versions.noteProgress(of: version)
        bytesSent += next.piece.data.count
        progress.note(progressText(next.piece, next.bytesLeft))
        if !next.piece.data.isEmpty { call.send(encode(next.piece, next.bytesLeft)) }
        advance()
    }

    private func progressText(_ piece: Wire.BackupPiece, _ bytesLeft: Int) -> String {
        guard bytesSent > 0 else { return "preparing a backup" }
        guard piece.totalKeys > 0 else { return ProgressLog.text("sending a backup", bytes: bytesSent, of: bytesSent + bytesLeft) }
        return ProgressLog.text("sending a backup", bytes: bytesSent, of: nil) + ", \(piece.keys) of \(piece.totalKeys) keys"
    }

    func cancelForMemory() {
        let reason = "backup cancelled: the values overwritten since it began do not fit in --memory. Read it faster, or raise --memory"
        log.warning("\(reason)")
        call.fail(Status(.resourceExhausted, reason))
    }

    private func release() {
        if !isEncoding, shuttle.source != nil { loop.letGo(of: shuttle.source.take()) }
    }

    /// Ends this backup in favour of another one, if its client has stopped reading.
    func giveWay() {
        guard loop.now > waitsSince, loop.now - waitsSince >= .seconds(Self.patienceWhenFull) else { return }
        call.fail(Status(.resourceExhausted, "nothing was read for \(Self.patienceWhenFull) seconds, and another backup needs the slot"))
    }
}

/// Carries the source to the pool and back. Closures hold only this box, so the loop never frees a frozen version.
private final class Shuttle: @unchecked Sendable {
    var source: (any BackupSource)?

    func next() -> (piece: Wire.BackupPiece, bytesLeft: Int)? {
        let next = source?.next()
        if next == nil { source = nil }
        return next
    }
}
