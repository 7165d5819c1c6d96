import Base
import CUV

// One handshake may take milliseconds, and thousands may come at once. So their bytes are read and put aside, and each turn works on them
// for a little while: established connections wait for none of them, and a client that has gone meanwhile costs nothing.
extension Loop {
    func doHandshakes() {
        guard !handshakes.isEmpty else { return }
        let end = now + Self.postponedTime
        repeat { handshakes.takeNext()?.shakeHands() } while !handshakes.isEmpty && now < end
        guard 2 * closedHandshakes > handshakes.count else { return }
        handshakes.keep(where: \.isOpen)
        closedHandshakes = 0
    }
}

extension TCPConnection {
    /// No more is put aside for one connection: the rest waits in the kernel.
    private static let mostHandshakeBytes = 8 << 10

    /// Until when its handshake has waited for others; nil when it never has.
    public var handshakeWaitedUntil: Instant? { handshakeBytes.isEmpty ? shookHandsAt : loop.turnTime }

    /// How many bytes may be read now.
    var readRoom: Int { filter?.mayBeHandshake == true ? Self.mostHandshakeBytes - handshakeBytes.count : Loop.readBufferSize }

    func putAside(handshake wire: RawSpan) {
        if handshakeBytes.isEmpty { loop.handshakes.add(self, from: peerAddress?.host) }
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
