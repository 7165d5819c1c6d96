/// What a peer may make OpenSSL work on. OpenSSL decodes each certificate's key before it verifies anything, and does so on the loop.
enum HandshakeLimits {
    /// Of one message. OpenSSL itself takes a ClientHello of 128 KiB.
    static let messageBytes = 32 << 10
    /// In one chain: each takes half a millisecond.
    static let certificates = 10
    /// Messages after the handshake, such as KeyUpdate, in one read from the socket.
    static let lateMessages = 32
    /// Handshakes of one loop that wait in the middle of a message. OpenSSL holds memory for all that the message announces.
    static let halfSent = 512

    private static let certificateMessage: UInt8 = 11
    /// The arc `id-fieldType` (RFC 3279, 2.3.5), which only a curve that is given by its parameters names. RFC 5480, 2.1.1 forbids such
    /// curves. A chosen prime makes one key take a fifth of a second.
    private static let fieldType: [UInt8] = [0x2a, 0x86, 0x48, 0xce, 0x3d, 0x01]

    /// Why OpenSSL must not parse this handshake message (RFC 8446, 4); nil when it may.
    static func objection(to message: UnsafeRawBufferPointer, isVersion13: Bool) -> String? {
        guard message.count <= messageBytes else { return "a handshake message is too long" }
        guard message.first == certificateMessage else { return nil }
        guard count(in: message, isVersion13: isVersion13) <= certificates else { return "its chain has too many certificates" }
        return message.firstRange(of: fieldType) == nil ? nil : "its certificate has a curve without a name"
    }

    /// The entries of a Certificate message (RFC 8446, 4.4.2; RFC 5246, 7.4.2), up to the first one that is cut off.
    private static func count(in message: UnsafeRawBufferPointer, isVersion13: Bool) -> Int {
        var rest = message.dropFirst(4)
        func skipVector(lengthBytes: Int) {
            rest = rest.dropFirst(lengthBytes + rest.prefix(lengthBytes).reduce(0) { $0 << 8 | Int($1) })
        }
        if isVersion13 { skipVector(lengthBytes: 1) }
        rest = rest.dropFirst(3)
        var count = 0
        while !rest.isEmpty {
            count += 1
            skipVector(lengthBytes: 3)
            if isVersion13 { skipVector(lengthBytes: 2) }
        }
        return count
    }
}
