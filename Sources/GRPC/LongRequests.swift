import Base
import DequeModule
import EventLoop

/// Calls whose message is too long to be decoded as it arrives. 4 KB of gzip may take 26 ms, and a short request would otherwise wait for
/// one such message of every connection.
///
/// `GRPCServer` starts a few in each turn. Lanes take turns, and so do the connections in a lane. A connection is not read
/// while it has a call here, which bounds the queue.
final class LongRequests {
    struct Call {
        var stream: Int32
        var isCompressed: Bool
    }

    /// Compressed messages cost their senders next to nothing, so they do not stand before a host's plain ones.
    private struct Lane: Hashable {
        var host: Substring
        var isCompressed: Bool
    }

    /// Bytes of messages that one piece of a connection's input may hand to handlers at once.
    static let bytesAtOnce = 128 << 10
    /// A compressed message counts so many times its bytes, before and after decompression. Empty blocks take 0.5 µs a byte.
    static let costOfCompressedByte = 512
    static let costOfDecompressedByte = 8
    /// Input is fed in pieces of this size, between two looks at the clock. Compressed bytes may stand for a thousand times as many.
    static func pieceBytes(isCompressed: Bool) -> Int { isCompressed ? 128 : 2 << 10 }
    /// A short message of a stream does not queue, so it may unpack to only so many bytes.
    static let decompressedInStream = 256 << 10
    /// The longest rest after a request that overran its turn. A paused machine must not make it longer.
    static let longestRest = Interval.milliseconds(100)

    /// Asks for a call of `start`. Called again only after `start` has returned false.
    var onWaiting: (() -> Void)?
    private var isWaiting = false
    /// A session stands here once, in the lane of its first call.
    private var sessions = RoundRobin<Lane, ServerSession>()

    func add(_ call: Call, of session: ServerSession) {
        session.longRequests.append(call)
        if session.longRequests.count == 1 { enqueue(session) }
        session.markDirty()
        if !isWaiting { onWaiting?() }
        isWaiting = true
    }

    /// Starts the next call, and more while there is time. Returns whether calls are left.
    func start(while hasTime: () -> Bool) -> Bool {
        repeat { startNext() } while !sessions.isEmpty && hasTime()
        isWaiting = !sessions.isEmpty
        return isWaiting
    }

    private func startNext() {
        guard let session = sessions.popFirst() else { return }
        let stream = session.longRequests.removeFirst().stream
        if session.longRequests.isEmpty { session.markDirty() } else { enqueue(session) }
        guard session.session != nil, session.failure == nil, session.carrier?.isReset != true, let call = session.call(stream: stream)
        else { return }
        if call.isAtGate { call.takeHeldPiece() } else { call.dispatchHeldMessage() }
    }

    private func enqueue(_ session: ServerSession) {
        sessions.append(session, to: Lane(host: session.peer.withoutPort, isCompressed: session.longRequests[0].isCompressed))
    }
}
