import Admission
import Base
import DequeModule
import Glibc

/// An open connection between two loops. One thread at a time uses it. It closes if it is dropped before `attach`.
public final class DetachedConnection: @unchecked Sendable {
    private var descriptor: Int32?
    private let peer: SocketAddress?
    private let flow: Flow
    /// Output that the kernel has not taken.
    private let unsent: Bytes
    fileprivate var filter: (any ByteFilter)?

    /// libuv cannot give up a handle without closing its descriptor, so this keeps a duplicate.
    fileprivate init?(_ tcp: TCPConnection) {
        guard tcp.isOpen, let copy = tcp.descriptor.map({ fcntl($0, F_DUPFD_CLOEXEC, 0) }), copy >= 0 else { return nil }
        let queued = tcp.queue.reduce(Bytes()) { $0.appending($1) }
        (descriptor, peer, flow, unsent) = (copy, tcp.peerAddress, tcp.flow, queued[queued.count - tcp.queuedBytes..<queued.count])
    }

    deinit { if let descriptor { close(descriptor) } }

    /// Continues the connection on `loop`, without handlers and not reading. Nil if it had to be closed.
    public func attach(to loop: Loop) -> TCPConnection? {
        guard let descriptor = descriptor.take(), let tcp = TCPConnection(loop: loop, accepted: descriptor, peer: peer) else { return nil }
        tcp.flow = flow
        tcp.write(unsent)
        if let filter = filter.take() {
            if let failure = filter.join(loop) { tcp.close(because: .refused(failure)) } else { tcp.use(filter) }
        }
        return tcp.isOpen ? tcp : nil
    }
}

extension TCPConnection {
    /// Takes an accepted connection off its loop, and replaces `onClose`. `completion` gets nil if no file descriptor is left.
    ///
    /// With a filter it runs in a later turn, because the caller may be inside the filter. Otherwise it runs at once.
    public func detach(_ completion: @escaping (DetachedConnection?) -> Void) {
        let detached = DetachedConnection(self)
        close()
        onClose = nil
        guard filter != nil else { return completion(detached) }
        onClose = { [unowned self] _ in
            filter?.leaveLoop()
            detached?.filter = filter.take()
            completion(detached)
        }
    }
}
