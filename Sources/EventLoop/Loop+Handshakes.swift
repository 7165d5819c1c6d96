import Base

// One handshake may take milliseconds, and thousands may come at once. So their bytes are read and put aside, and each turn works on them
// for a little while: established connections wait for none of them, and a client that has gone meanwhile costs nothing.
extension Loop {
    /// The newest first: whoever comes after a flood is not behind it.
    func doHandshakes() {
        guard !handshakes.isEmpty else { return }
        let end = now + Self.postponedTime
        repeat { handshakes.popLast()?.shakeHands() } while !handshakes.isEmpty && now < end
        if 2 * closedHandshakes > handshakes.count { (handshakes, closedHandshakes) = (handshakes.filter(\.isOpen), 0) }
    }
}

extension TCPConnection {
    /// More is not put aside for one connection.
    private static let mostHandshakeBytes = 8 << 10

    /// Until when its handshake has waited for others; nil when it never has.
    public var handshakeWaitedUntil: Instant? { handshakeBytes.isEmpty ? shookHandsAt : loop.turnTime }

    func putAside(handshake wire: RawSpan) {
        if handshakeBytes.isEmpty { loop.handshakes.append(self) }
        handshakeBytes = handshakeBytes.appending(Bytes(copying: wire))
        if handshakeBytes.count > Self.mostHandshakeBytes { shakeHands() }
    }

    func shakeHands() {
        guard let filter, isUsable, !handshakeBytes.isEmpty else { return }
        let wire = handshakeBytes
        // Only the first wait counts: a client that sends a byte at a time earns no more time.
        (handshakeBytes, shookHandsAt) = (Bytes(), shookHandsAt ?? loop.turnTime)
        wire.withSpan { receive($0, through: filter) }
    }
}
