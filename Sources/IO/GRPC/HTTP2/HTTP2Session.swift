import Base
import CNGHTTP2

/// What carries a session's bytes: a connection, or a test.
protocol SessionCarrier: AnyObject {
    /// Takes as much of the session's output as the way is free for. Called at the end of the loop's turn.
    func flush()
    /// Closes now, because of the session's `failure`.
    func drop()
    /// Whether the peer has acknowledged nothing for so long though something was sent.
    func isSilent(for interval: Interval) -> Bool
    /// From now on what the peer sends is read before what others send.
    func readFirst()
    /// Until when the peer's TLS handshake had to wait for others.
    var handshakeWaitedUntil: Instant? { get }
    /// The peer has sent something that no turn has had time for yet.
    var waitsForTurn: Bool { get }
    /// The peer has reset the connection. While it is not read, nothing else would tell.
    var isReset: Bool { get }
}

/// The sessions that have something to say, so that each is flushed once per turn of the loop: one write per
/// connection and turn, not one per frame, is worth a factor of seven.
final class FlushList {
    /// How often a turn's end comes back to sessions whose streams refilled while they were flushed.
    static let rounds = 8

    private var dirty: [HTTP2Session] = []
    private var flushing: [HTTP2Session] = []

    init() {}

    fileprivate func add(_ session: HTTP2Session) { dirty.append(session) }

    /// Flushes each; true when some are left for the next turn, which must come at once.
    @inline(__always) func flush() -> Bool { !dirty.isEmpty && flushDirty() }

    private func flushDirty() -> Bool {
        var round = 0
        while !dirty.isEmpty, round < Self.rounds {
            round += 1
            swap(&dirty, &flushing)
            for session in flushing {
                session.isDirty = false
                session.carrier?.flush()
                session.flushed()
            }
            flushing.removeAll(keepingCapacity: true)
        }
        return !dirty.isEmpty
    }
}

/// One side of an HTTP/2 connection as a machine: bytes in, bytes out. It knows no socket, no timer and no clock
/// but the instants that it is given.
///
/// nghttp2 does the framing, HPACK, flow control and stream states; the subclasses do what a server or a client
/// makes of the frames. Confined to one loop.
class HTTP2Session {
    /// False once the connection is over.
    final private(set) var isOpen = true
    /// Nil once the connection is over, and where an I/O thread does the framing.
    final private(set) var session: OpaquePointer?
    let peer: String
    final var meter: ByteMeter?
    private let flushList: FlushList
    final unowned(unsafe) var carrier: (any SessionCarrier)?
    final fileprivate(set) var isDirty = false
    /// `Loop.crowding`, as of the input that is being fed.
    final var crowding = 1

    /// Why this connection must be closed at once, for the log.
    final private(set) var failure: String?
    final var hasFailed: Bool { failure != nil }
    /// Closing is not enough: what the kernel has not delivered yet must not arrive any more.
    private(set) var mustReset = false
    /// Some call ended here before it was answered, and may be on its way still.
    var hasGivenUp = false
    /// Why the peer was told to go away, when it was for something it did.
    private(set) var complaint: String?
    /// The peer has said goodbye, in a frame that nghttp2 does not accept.
    var peerHasLeft = false
    /// Whole bytes received: what tells a living peer from a dead one.
    final var bytesReceived: UInt64 = 0
    /// The peer's settings have come: it speaks HTTP/2.
    var hasSettings = false
    /// Bytes of messages that wait to go out, on all streams.
    final var outboundBytes = 0
    /// Bytes of memory that hold messages not yet whole, or held back.
    final var inboundBytes = 0
    /// PING and SETTINGS frames of the peer whose acknowledgement has not left yet.
    var owedAcknowledgements = 0
    /// Frames other than DATA that nghttp2 has not given out yet.
    var queuedFrames: Int { session.map(nghttp2_session_get_outbound_queue_size) ?? 0 }
    /// `bytesReceived` when the peer last sent a compressed message or a long header list.
    final var unpackedAt: UInt64?
    /// Whether the peer sent one of those within its last 64 KiB. A few of its bytes may then cost much work.
    final var compresses: Bool { unpackedAt.map { bytesReceived - $0 < 64 << 10 } ?? false }
    /// Whether the peer must wait until work that it began is done.
    var isOverworked: Bool { false }
    /// Whether input that was read already must wait too. The session marks itself dirty when that ends.
    var isFull: Bool { false }

    init(peer: String, flushList: FlushList) {
        self.peer = peer
        self.flushList = flushList
    }

    deinit { precondition(session == nil, "a session was dropped before it was ended") }

    /// For the subclass's initializer.
    func adopt(_ session: OpaquePointer) { self.session = session }

    /// Ends it for good. Never from within `receive` or `nextOutput`: nghttp2 is not re-entrant there.
    func end() {
        isOpen = false
        guard let session else { return }
        nghttp2_session_del(session)
        self.session = nil
    }

    /// Has the carrier flush at the end of the turn.
    func markDirty() {
        guard !isDirty, isOpen else { return }
        isDirty = true
        flushList.add(self)
    }

    /// Marks this connection as beyond saving: the carrier closes it once the current call into it is over.
    func fail(_ reason: String) {
        if failure == nil { failure = reason }
        markDirty()
    }

    /// Ends the connection so that nothing arrives late of what was sent on it.
    func fail(resetting reason: String) {
        mustReset = true
        fail(reason)
    }

    /// Output is about to be taken. Returns when to flush again, for output that it holds back.
    func willFlush(at now: Instant) -> Instant? { nil }

    /// What is to be said when output was flushed and streams have room again.
    func flushed() {}

    /// Counts output that waits for the peer outside the streams' queues.
    func noteBacklog(bytes: Int) {}

    /// Counts input that was read and waits for a later turn.
    func noteUnfed(bytes: Int) {}

    // MARK: Bytes

    /// Feeds what came from the peer. False when the connection must be closed: see `failure`.
    func receive(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard let session, failure == nil, let base = bytes.baseAddress else { return failure == nil }
        bytesReceived &+= UInt64(bytes.count)
        let taken = nghttp2_session_mem_recv(session, base.assumingMemoryBound(to: UInt8.self), bytes.count)
        if taken < 0 { fail(Self.describe(Int32(taken))) }
        markDirty()
        return failure == nil
    }

    /// The next piece of output, lent until the next call; nil when there is none for now.
    func nextOutput() -> UnsafeRawBufferPointer? {
        guard let session, failure == nil else { return nil }
        var data: UnsafePointer<UInt8>?
        let count = nghttp2_session_mem_send(session, &data)
        if count < 0 {
            fail(Self.describe(Int32(count)))
            return nil
        }
        return count == 0 ? nil : UnsafeRawBufferPointer(start: data, count: count)
    }

    /// Both sides have said all they will: GOAWAY is out and no stream is left, or the protocol was broken.
    var isOver: Bool {
        guard let session, failure == nil else { return true }
        return nghttp2_session_want_read(session) == 0 && nghttp2_session_want_write(session) == 0
    }

    static func describe(_ code: Int32) -> String {
        switch nghttp2_error(rawValue: code) {
        case NGHTTP2_ERR_BAD_CLIENT_MAGIC: "the received data is not HTTP/2"
        case NGHTTP2_ERR_FLOODED: "flooded with frames that require acknowledgement"
        case NGHTTP2_ERR_CALLBACK_FAILURE: "refused"
        default: String(cString: nghttp2_strerror(code))
        }
    }

    /// What nghttp2 found wrong with the peer's frames; the last word counts.
    func noteComplaint(_ text: String) { complaint = text }

    /// A GOAWAY was sent: when it is for an error that nghttp2 found, it says which.
    func noteGoAway(_ frame: nghttp2_goaway) {
        guard frame.error_code != NGHTTP2_NO_ERROR.rawValue, complaint == nil, !peerHasLeft else { return }
        let words = UnsafeRawBufferPointer(start: frame.opaque_data, count: frame.opaque_data_len)
        let code = String(cString: nghttp2_http2_strerror(frame.error_code))
        complaint = words.isEmpty ? code : "\(code): \(String(decoding: words, as: UTF8.self))"
    }

    // MARK: Connection frames

    /// Asks for a sign of life.
    func ping() {
        guard let session else { return }
        nghttp2_submit_ping(session, UInt8(NGHTTP2_FLAG_NONE.rawValue), nil)
        markDirty()
    }

    func resetStream(_ id: Int32, _ error: nghttp2_error_code) {
        guard let session, id > 0 else { return }
        nghttp2_submit_rst_stream(session, UInt8(NGHTTP2_FLAG_NONE.rawValue), id, error.rawValue)
        markDirty()
    }

    /// Says that `count` bytes of DATA were taken: the connection's window always opens again, so that a stream
    /// that is held back holds back nobody else.
    func consume(_ count: Int, stream id: Int32, isHeldBack: Bool) {
        guard let session, count > 0 else { return }
        if isHeldBack {
            nghttp2_session_consume_connection(session, count)
        } else {
            nghttp2_session_consume(session, id, count)
        }
    }

    func consumeStream(_ id: Int32, _ count: Int) {
        guard let session, count > 0 else { return }
        nghttp2_session_consume_stream(session, id, count)
        markDirty()
    }
}
