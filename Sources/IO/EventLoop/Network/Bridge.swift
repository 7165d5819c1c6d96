public import Base
import Synchronization

/// Passes a client's bytes on to somebody who reads and writes a socket on a thread of their own, and the answers back. Neither side
/// is read from while the other takes nothing: what waits here is what one read brought, each way.
///
/// Confined to the loop of the client's connection.
public final class Bridge {
    /// Set by the other thread while the present response is one that its client may stop reading, such as a watch.
    public final class PausePermit: Sendable {
        fileprivate let isGranted = Atomic(false)
        public func set(_ isGranted: Bool) { self.isGranted.store(isGranted, ordering: .relaxed) }
    }

    public let pausePermit = PausePermit()
    private let client: TCPConnection
    /// Our end of the local socket.
    private let inner: TCPConnection
    /// The other end. Whoever gets it closes it.
    public let socket: Int32
    /// The hash of the client's host.
    public let host: Int?
    /// Called once, when the client is gone.
    public var onClose: (() -> Void)?

    private static let sendBufferBytes: Int32 = 128 << 10

    /// Since when waiting bytes have not moved, as far as `look` has seen; nil when none wait. The client's own bytes count, too: while
    /// they wait, its socket is not read, and nobody would notice that it has closed. A client that was answered and does not hang up is
    /// stuck too.
    public private(set) var stuckSince: Instant?
    /// Bytes that waited at the last look, here and in the kernel.
    private var waiting = 0

    /// Takes over a connection from which `said` was read already. Nil when the system has no descriptors left.
    public init?(_ client: TCPConnection, said: Bytes) {
        guard let (inner, socket) = TCPConnection.toSocket(on: client.loop) else { return nil }
        (self.client, self.inner, self.socket) = (client, inner, socket)
        host = client.hostHash
        client.limitSendBuffer(to: Self.sendBufferBytes)
        connect()
        if inner.write(said) { client.resumeReading() } else { client.pauseReading() }
        inner.resumeReading()
    }

    // The handlers hold the bridge; connections drop them when they close, and each end closes the other.
    private func connect() {
        client.onRead = { [self] in if !inner.write($0) { client.pauseReading() } }
        inner.onDrain = { [self] in
            if client.queuedBytes == 0 { stuckSince = nil }
            client.resumeReading()
        }
        client.onEnd = { [self] in inner.endWriting() }
        client.onClose = { [self] _ in
            inner.close()
            onClose?()
            onClose = nil
        }
        inner.onRead = { [self] in if !client.write($0) { inner.pauseReading() } }
        client.onDrain = { [self] in if inner.isOpen { inner.resumeReading() } else { client.finish() } }
        // All that was said to the client has been read by then.
        inner.onClose = { [self] _ in if client.queuedBytes == 0 { client.finish() } }
    }

    /// Sees whether bytes move. To be called every few seconds.
    public func look(at now: Instant) {
        let (before, queued) = (waiting, client.queuedBytes + inner.queuedBytes)
        guard queued > 0 || !inner.isOpen else { return stuckSince = nil }
        // The kernel takes more only when a third of its buffer is free. A slow reader needs longer than that.
        waiting = queued + client.unacknowledgedBytes
        if waiting != before || stuckSince == nil { stuckSince = now }
    }

    /// Whether being stuck is no reason to drop the client. The client must still be read, so that its close is noticed.
    public var mayPause: Bool { pausePermit.isGranted.load(ordering: .relaxed) && inner.isOpen && inner.queuedBytes == 0 }

    /// Whether bytes for the client wait here, or may still come.
    public var isSending: Bool { inner.isOpen || client.queuedBytes > 0 }

    /// Gives the client up.
    public func reset() { client.reset() }
}
