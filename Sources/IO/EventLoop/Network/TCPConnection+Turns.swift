import Admission
import Base
import CUV
import Glibc

// Reads that wait for the loop's `TimeSlice`.
extension TCPConnection {
    /// A connection greets for so many reads and bytes at most: enough for the handshakes of TLS and HTTP/2, and a first request.
    private static let greetingReads = 8
    private static let greetingBytes = 8 << 10
    /// The kernel reports a socket in every turn until it is read, and libuv polls up to 48 times in a turn while over a thousand are
    /// reported. Beyond this many, waiting sockets are parked: not polled, at the cost of two system calls.
    private static let mostPolledInVain = 512

    var mayReadNow: Bool { isReadFirst || !waitsForTurn && loop.slice.allowsRead(at: Loop.now) }

    func waitForTurn() {
        if loop.slice.isHeld || !waitsForTurn && loop.waitingReads >= Self.mostPolledInVain {
            isParked = true
            uv_read_stop(stream)
        }
        guard !waitsForTurn else { return }
        waitsForTurn = true
        let isGreeting = readCount < Self.greetingReads && bytesRead < Self.greetingBytes
        // A connection has one read waiting at most, so a host's connections can share one line.
        loop.slice.add(to: isGreeting ? .greeting : .read, for: Flow(tenant: flow.tenant, connection: 0)) { [self] in readInTurn() }
    }

    /// Reads without libuv, which reads only in the order in which the kernel reports sockets.
    private func readInTurn() {
        let wasParked = isParked
        (waitsForTurn, isParked) = (false, false)
        guard isUsable, isReading, readRoom > 0, let descriptor else { return }
        if wasParked { startPolling() }
        guard isUsable else { return }
        let count = read(descriptor, loop.readBuffer, readRoom)
        if count >= 0 { return didRead(count > 0 ? count : Int(UV_EOF.rawValue)) }
        if errno != EAGAIN, errno != EINTR { didRead(Int(-errno)) }
    }
}

// One handshake may take milliseconds, and thousands may come at once. Their bytes are read and put aside, so that a client that has gone
// before its turn costs nothing.
extension TCPConnection {
    /// No more is put aside for one connection: the rest waits in the kernel.
    private static let mostHandshakeBytes = 8 << 10

    /// Until when its handshake has waited for others; nil when it never has.
    public var handshakeWaitedUntil: Instant? { handshakeBytes.isEmpty ? shookHandsAt : loop.turnTime }

    /// How many bytes may be read now.
    var readRoom: Int {
        guard filter?.mayBeHandshake != true else { return Self.mostHandshakeBytes - handshakeBytes.count }
        return isReadFirst ? Loop.readBufferSize : min(Loop.readBufferSize, loop.slice.readLimit)
    }

    func putAside(handshake wire: RawSpan) {
        if handshakeBytes.isEmpty { handshakeTurn = loop.slice.addHandshake(for: flow) { [self] in shakeHands() } }
        handshakeBytes = handshakeBytes.appending(Bytes(copying: wire))
        if readRoom == 0 { uv_read_stop(stream) }
    }

    func shakeHands() {
        guard let filter, isUsable, !handshakeBytes.isEmpty else { return }
        let (wire, wasFull) = (handshakeBytes, readRoom == 0)
        // Only the first wait counts: a client that sends a byte at a time earns no more time.
        (handshakeBytes, shookHandsAt) = (Bytes(), shookHandsAt ?? loop.turnTime)
        if wasFull, isReading, !isParked { startPolling() }
        wire.withSpan { receive($0, through: filter) }
    }
}
