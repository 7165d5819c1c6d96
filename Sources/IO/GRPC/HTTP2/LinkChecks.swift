import Base
import CNGHTTP2

/// Checksums for a connection without TLS (docs/internals/decisions/runtime.md).
///
/// A client offers them with a private setting in its first SETTINGS frame, which other servers and proxies ignore (RFC 9113, 6.5.2),
/// and holds back all that follows. If the server accepts, everything after the offer is a `CheckedStream`, in both directions.
struct LinkChecks {
    private enum State {
        /// The client's output that waits, and the server's first bytes.
        case offered(held: Bytes?, heard: Bytes)
        case accepted, declined
    }

    static let corruption = "a checksum does not match, so bytes changed on their way. Check the network hardware between these hosts"
    static let setting = nghttp2_settings_entry(settings_id: 0xf5c5, value: 0x5357_6331)
    /// The preface, and a SETTINGS frame with that setting alone.
    static let offer = Bytes(
        Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + [0, 0, 6, 4, 0, 0, 0, 0, 0, 0xf5, 0xc5, 0x53, 0x57, 0x63, 0x31])

    private var state: State
    private var stream = CheckedStream()

    init(isClient: Bool) { state = isClient ? .offered(held: nil, heard: Bytes()) : .accepted }

    /// Whether a client's first bytes are the offer. A damaged one counts, or a faulty link would go unchecked. Nil: too few to tell.
    static func isOffered(in opening: Bytes) -> Bool? {
        guard opening.count >= offer.count else { return offer.hasPrefix(opening) ? nil : false }
        return (offer.count - 6..<offer.count).count { opening[$0] == offer[$0] } >= 4
    }

    var heldBytes: Int { stream.heldBytes }

    /// What to write for this output.
    mutating func send(_ plain: UnsafeRawBufferPointer) -> Bytes {
        switch state {
        case .accepted: return stream.seal(plain)
        case .declined: return Bytes(copying: plain)
        case .offered(let held, let heard):
            let all = Bytes(copying: plain)
            state = .offered(held: held?.appending(all) ?? all[Self.offer.count..<all.count], heard: heard)
            return held == nil ? all[0..<Self.offer.count] : Bytes()
        }
    }

    /// The input that has passed, or nil if it is corrupt. `release` writes the output that has waited for the server's answer.
    mutating func receive(_ wire: UnsafeRawBufferPointer, release: (Bytes) -> Void) -> Bytes? {
        switch state {
        case .accepted: return stream.open(wire)
        case .declined: return Bytes(copying: wire)
        case .offered(let held, let earlier):
            let heard = earlier.appending(Bytes(copying: wire))
            guard heard.count >= 4 else {
                state = .offered(held: held, heard: heard)
                return Bytes()
            }
            // No HTTP/2 frame begins with a number and its complement. A damaged record is no valid SETTINGS frame either.
            state = heard[0] == ~heard[2] && heard[1] == ~heard[3] ? .accepted : .declined
            if let held { release(held.withUnsafeBytes { send($0) }) }
            return heard.withUnsafeBytes { receive($0, release: release) }
        }
    }
}
