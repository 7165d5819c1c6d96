public import Admission
public import Base
import CUV
import DequeModule
import Glibc

/// Why a connection ended.
public enum CloseReason: Sendable {
    /// `close()`, `finish()` or `reset()` was called here.
    case local
    /// The peer has said all it had to say.
    case endOfStream
    case failed(NetworkError)
    /// The connection's filter can make nothing of what the peer sends.
    case refused(FilterFailure)
    /// More was written than the peer would read: `TCPConnection.writeLimit`.
    case writeQueueFull
    case loopStopped
}

/// A TCP connection. It reads nothing until `resumeReading()`, so that its handlers can be set first.
///
/// Handlers are called on the loop's thread, never from inside a call to the connection.
public final class TCPConnection: Handle {
    /// Bytes as they come, at most `Loop.readBufferSize` at once, borrowed for the time of the call.
    public var onRead: ((RawSpan) -> Void)?
    /// The peer has ended its side and still listens. Without this handler the connection closes then.
    public var onEnd: (() -> Void)?
    /// Called once, last of all, and on every way a connection can end.
    public var onClose: ((CloseReason) -> Void)?
    /// All that was queued has been handed to the kernel.
    public var onDrain: (() -> Void)?

    /// How many bytes may wait for a peer that does not read. A write beyond closes the connection.
    public var writeLimit = 16 * 1024 * 1024

    public let peerAddress: SocketAddress?
    /// The peer's host, and a number that no other connection of this loop has.
    public internal(set) var flow: Flow
    /// Set by the server that accepted the connection. The connection leaves it after `onClose`.
    public var seat: Seat?

    /// How many bytes the peer has sent.
    public internal(set) var bytesRead: UInt64 = 0
    /// When it last sent any, to the millisecond of a turn: how the owner finds connections that went silent.
    public internal(set) var lastRead: Instant

    /// Read in every turn, however much others have brought: for the few connections that the others wait for.
    public var isReadFirst = false

    /// What stands between the handlers and the wire.
    public internal(set) var filter: (any ByteFilter)?
    var isReading = false
    /// It has something to read, and no turn has had time for it yet.
    public internal(set) var waitsForTurn = false
    var isParked = false
    private(set) var readCount = 0
    var handshakeTurn: TimeSlice.Handle?
    var handshakeBytes = Bytes()
    var shookHandsAt: Instant?
    var hasEnded = false
    /// After `finish()`: what arrives is thrown away.
    var isFinishing = false
    var lingering: Timer?
    var closeReason = CloseReason.local

    /// What waits for the kernel; the first `inFlight` of them are libuv's until its write callback.
    var queue = Deque<Bytes>()
    var inFlight = 0
    var waitingBytes = 0
    var share = SocketQueues.Share()
    let writeRequest = UnsafeMutablePointer<uv_write_t>.allocate(capacity: 1)
    let shutdownRequest = UnsafeMutablePointer<uv_shutdown_t>.allocate(capacity: 1)

    var stream: UnsafeMutablePointer<uv_stream_t>? {
        UnsafeMutableRawPointer(raw)?.assumingMemoryBound(to: uv_stream_t.self)
    }
    var tcp: UnsafeMutablePointer<uv_tcp_t>? {
        UnsafeMutableRawPointer(raw)?.assumingMemoryBound(to: uv_tcp_t.self)
    }

    /// Takes over an open, connected socket.
    init(loop: Loop, connected tcp: UnsafeMutablePointer<uv_tcp_t>, peer: SocketAddress?) {
        peerAddress = peer ?? SocketAddress { uv_tcp_getpeername(tcp, $0, $1) }
        loop.connectionsMade += 1
        flow = Flow(tenant: UInt64(truncatingIfNeeded: (peerAddress?.host).hashValue), connection: loop.connectionsMade)
        lastRead = loop.turnTime
        super.init(loop: loop)
        adopt(tcp)
    }

    deinit {
        writeRequest.deallocate()
        shutdownRequest.deallocate()
    }

    /// Our own end of the connection; nil when it is closed.
    public var localAddress: SocketAddress? {
        guard let tcp, isUsable else { return nil }
        return SocketAddress { uv_tcp_getsockname(tcp, $0, $1) }
    }

    /// The peer's address as text, for messages.
    var peer: String { peerAddress?.description ?? "an unknown address" }

    /// Whether `close()` or what amounts to it has not happened yet.
    public var isOpen: Bool { isUsable }

    // MARK: Options

    // MARK: Reading

    /// Starts reading, or goes on after `pauseReading()`.
    public func resumeReading() {
        guard stream != nil, isUsable, !isReading, !hasEnded else { return }
        isReading = true
        if !isParked { startPolling() }
        resumeFilter()
    }

    func startPolling() {
        guard readRoom > 0 else { return }
        let failure = uv_read_start(stream, lendBuffer, readDone)
        if failure != 0 { fail(.read, failure) }
    }

    /// Lets the peer wait: what it sends fills the kernel's buffers, then its own.
    public func pauseReading() {
        guard let stream, isUsable, isReading else { return }
        isReading = false
        uv_read_stop(stream)
        if share.isAccepted { loop.socketQueues.watch(self) }
    }

    /// `count` is libuv's: bytes in the loop's buffer, or an error. An end takes its turn as data does: it may have many calls to cancel.
    func didRead(_ count: Int) {
        guard !isClosing, count != 0 else { return }
        guard count != Int(UV_ENOBUFS.rawValue) else { return waitForTurn() }
        readCount &+= 1
        if count > 0 {
            bytesRead &+= UInt64(count)
            lastRead = loop.turnTime
            guard !isFinishing, let onRead else { return }
            let bytes = UnsafeRawBufferPointer(start: loop.readBuffer, count: count).bytes
            guard let filter else { return onRead(bytes) }
            if !handshakeBytes.isEmpty || filter.isHandshake(bytes) { putAside(handshake: bytes) } else { receive(bytes, through: filter) }
        } else if count == Int(UV_EOF.rawValue) {
            // Behind the end of a handshake may stand a request.
            if shookHandsAt != nil { shakeHands() }
            peerEnded()
        } else {
            fail(.read, Int32(count))
        }
    }

    func peerEnded() {
        pauseReading()
        hasEnded = true
        if isFinishing || onEnd == nil { close(because: isFinishing ? .local : .endOfStream) } else { onEnd?() }
    }

    // MARK: Ending

    /// Closes at once; what is still queued is not sent.
    public func close() { close(because: .local) }

    /// Closes at once with a reset, which tells the peer that something is wrong.
    public func reset() {
        guard isUsable else { return }
        closeReason = .local
        beginClosing { raw in
            let tcp = UnsafeMutableRawPointer(raw).assumingMemoryBound(to: uv_tcp_t.self)
            // Refused while a shutdown is under way; then an ordinary close must do.
            if uv_tcp_close_reset(tcp, handleClosed) != 0 { uv_close(raw, handleClosed) }
        }
    }

    /// Sends what is queued, then says goodbye, waits for the peer to do the same, and closes. What the peer
    /// still sends is read and thrown away: closing on unread bytes would reset the connection, and that may
    /// destroy what we sent last. `limit` bounds all of it.
    public func finish(within limit: Interval = .seconds(1)) {
        guard isUsable, !isFinishing else { return }
        isFinishing = true
        let timer = Timer(loop) { [unowned self] in close(because: .local) }
        timer.start(after: limit)
        lingering = timer
        if queue.isEmpty { shutDown() }
    }

    func shutDown() {
        guard let stream, isUsable else { return }
        filter?.endWriting()
        // Else it goes on when the kernel has taken the filter's last words.
        guard queue.isEmpty else { return }
        if uv_shutdown(shutdownRequest, stream, shutdownDone) != 0 {
            close(because: .local)
        } else if !hasEnded {
            resumeReading()
        }
    }

    fileprivate func didShutDown() {
        if hasEnded { close(because: .local) }
    }

    func close(because reason: CloseReason) {
        guard isUsable else { return }
        closeReason = reason
        // The kernel would keep what a stalled client has not read, although the rest of it is dropped here.
        sendsNothingAfterDeath(!queue.isEmpty && (share.stalledSince != nil || share.isAccepted && isWindowShut))
        beginClosing()
    }

    func fail(_ operation: NetworkError.Operation, _ code: Int32) {
        close(because: .failed(NetworkError(operation, peer, code)))
    }

    override func closeForStop() { close(because: .loopStopped) }

    override func didClose() {
        SocketQueues.release(self)
        if let handshakeTurn { loop.slice.removeHandshake(handshakeTurn) }
        lingering?.close()
        lingering = nil
        queue.removeAll(keepingCapacity: false)
        waitingBytes = 0
        filter?.toWire = nil
        let told = onClose
        onRead = nil
        onEnd = nil
        onDrain = nil
        onClose = nil
        told?(closeReason)
        seat?.leave()
    }
}

private func lendBuffer(
    _ handle: UnsafeMutablePointer<uv_handle_t>?, _: Int, _ buffer: UnsafeMutablePointer<uv_buf_t>?
) {
    // Without a buffer libuv reads nothing and says UV_ENOBUFS.
    guard let handle, let connection = handle.pointee.data?.awaken(as: TCPConnection.self), connection.mayReadNow else { return }
    let shared = connection.loop.readBuffer.assumingMemoryBound(to: CChar.self)
    buffer?.pointee = uv_buf_t(base: shared, len: connection.readRoom)
}

private func readDone(_ stream: UnsafeMutablePointer<uv_stream_t>?, _ count: Int, _: UnsafePointer<uv_buf_t>?) {
    stream?.pointee.data?.awaken(as: TCPConnection.self).didRead(count)
}

private func shutdownDone(_ request: UnsafeMutablePointer<uv_shutdown_t>?, _: Int32) {
    request?.pointee.handle.pointee.data?.awaken(as: TCPConnection.self).didShutDown()
}
