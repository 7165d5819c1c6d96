import Base
import DequeModule
import EventLoop

/// Calls whose message is too long to be decoded as it arrives. 4 KB of gzip may take 26 ms, and a short request would otherwise wait for
/// one such message of every connection.
///
/// `GRPCServer` starts a few in each turn. Hosts take turns, and so do the connections of a host. A connection is not read
/// while it has a call here, which bounds the queue.
final class LongRequests {
    struct Call {
        var stream: Int32
        var isCompressed: Bool
    }

    /// Bytes of messages that one piece of a connection's input may hand to handlers at once.
    static let bytesAtOnce = 128 << 10
    /// What is left of that on a crowded loop (`Loop.crowding`).
    static let leastBytesAtOnce = 8 << 10
    /// A compressed message counts so many times its bytes, before and after decompression. Empty blocks take 0.5 µs a byte.
    static let costOfCompressedByte = 512
    static let costOfDecompressedByte = 8
    /// Input is fed in pieces of this size, between two looks at the clock. Compressed bytes may stand for a thousand times as many.
    static func pieceBytes(isCompressed: Bool) -> Int { isCompressed ? 128 : 2 << 10 }
    /// A short message of a stream does not queue, so it may decompress to only so many bytes.
    static let decompressedInStream = 256 << 10
    /// The longest rest after a request that overran its turn. A paused machine must not make it longer.
    static let longestRest = Interval.milliseconds(100)

    /// Asks for a call of `start`. Called again only after `start` has returned false.
    var onWaiting: (() -> Void)?
    private var isWaiting = false
    /// A session stands in one of these, by its first call. They alternate: compressed messages cost their senders next to nothing, and
    /// however many there are, a plain one waits for one of them.
    private var plain = RoundRobin<Substring, ServerSession>()
    private var compressed = RoundRobin<Substring, ServerSession>()
    private var isPlainsTurn = false

    private var isEmpty: Bool { plain.isEmpty && compressed.isEmpty }

    func add(_ call: Call, of session: ServerSession) {
        session.longRequests.append(call)
        if session.longRequests.count == 1 { enqueue(session) }
        session.markDirty()
        if !isWaiting { onWaiting?() }
        isWaiting = true
    }

    /// Starts the next call, and more while there is time. Returns whether calls are left.
    func start(while hasTime: () -> Bool) -> Bool {
        repeat { startNext() } while !isEmpty && hasTime()
        isWaiting = !isEmpty
        return isWaiting
    }

    private func startNext() {
        isPlainsTurn.toggle()
        guard let session = isPlainsTurn && !plain.isEmpty || compressed.isEmpty ? plain.popFirst() : compressed.popFirst() else { return }
        let stream = session.longRequests.removeFirst().stream
        if session.longRequests.isEmpty { session.markDirty() } else { enqueue(session) }
        guard session.session != nil, session.failure == nil, session.carrier?.isReset != true, let call = session.call(stream: stream)
        else { return }
        if call.inputWaits == .inLongRequests { call.takeHeldPiece() } else { call.dispatchHeldMessage() }
    }

    private func enqueue(_ session: ServerSession) {
        let host = session.peer.withoutPort
        if session.longRequests[0].isCompressed { compressed.append(session, to: host) } else { plain.append(session, to: host) }
    }
}
