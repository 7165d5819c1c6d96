import COpenSSL

/// What a peer may make OpenSSL work on. OpenSSL decodes all that a stranger sends before it verifies anything, and does so on the loop.
enum HandshakeLimits {
    /// Of one message. OpenSSL itself takes a ClientHello of 128 KiB.
    static let messageBytes = 32 << 10
    /// In one chain: each takes half a millisecond.
    static let certificates = 10
    /// Of a list of groups or signature algorithms in a ClientHello. OpenSSL compares such lists pair by pair.
    static let listBytes = 512
    /// Messages after the handshake, such as KeyUpdate, in one read from the socket.
    static let lateMessages = 32
    /// Handshakes of one loop that wait in the middle of a message; OpenSSL holds memory for all that the message announces. Beyond so
    /// many, the older half is closed.
    static let halfSent = 1_024

    /// Why OpenSSL must not parse this handshake message (RFC 8446, 4); nil when it may.
    static func objection(to message: UnsafeRawBufferPointer, isVersion13: Bool) -> String? {
        guard message.count <= messageBytes else { return "a handshake message is too long" }
        switch message.first.map(Int32.init) {
        case SSL3_MT_CLIENT_HELLO: return objection(toHello: message.dropFirst(4))
        case SSL3_MT_CERTIFICATE: return objection(toChain: message.dropFirst(4), isVersion13: isVersion13)
        default: return nil
        }
    }

    /// RFC 8446, 4.1.2: a version, 32 random bytes, three vectors, and the extensions.
    private static func objection(toHello body: Slice<UnsafeRawBufferPointer>) -> String? {
        let lists = [TLSEXT_TYPE_supported_groups, TLSEXT_TYPE_signature_algorithms, TLSEXT_TYPE_signature_algorithms_cert]
        var rest = body.dropFirst(34)
        for lengthBytes in [1, 2, 1] { rest.skipVector(lengthBytes: lengthBytes) }
        rest = rest.dropFirst(2)
        while !rest.isEmpty {
            let type = Int32(rest.takeNumber(bytes: 2))
            if rest.skipVector(lengthBytes: 2) > listBytes, lists.contains(type) { return "its hello offers too many algorithms" }
        }
        return nil
    }

    /// RFC 8446, 4.4.2, and RFC 5246, 7.4.2.
    private static func objection(toChain body: Slice<UnsafeRawBufferPointer>, isVersion13: Bool) -> String? {
        var rest = body
        if isVersion13 { rest.skipVector(lengthBytes: 1) }
        rest = rest.dropFirst(3)
        for _ in 0..<certificates {
            rest.skipVector(lengthBytes: 3)
            if isVersion13 { rest.skipVector(lengthBytes: 2) }
        }
        guard rest.isEmpty else { return "its chain has too many certificates" }
        // Only a curve that is given by its parameters names the arc `id-fieldType` (RFC 3279, 2.3.5). RFC 5480, 2.1.1 forbids such
        // curves. A chosen prime makes one key take a fifth of a second.
        let fieldType: [UInt8] = [0x2a, 0x86, 0x48, 0xce, 0x3d, 0x01]
        let bytes = UnsafeRawBufferPointer(rebasing: body)
        let isUnnamed = bytes.indices.contains { bytes[$0] == fieldType[0] && bytes[$0...].starts(with: fieldType) }
        return isUnnamed ? "its certificate uses an unnamed curve" : nil
    }

    /// Verifies a chain, unless it names a CRL relative to its issuer, which RFC 5280, 4.2.1.13 advises against. OpenSSL copies the
    /// issuer's name for each such point: 32 KB of them took six seconds.
    static func verify(_ check: OpaquePointer?) -> Int32 {
        let chain = X509_STORE_CTX_get0_untrusted(check)
        for place in 0..<max(OPENSSL_sk_num(chain), 0) where swiftwater_names_relative_crl(OpaquePointer(OPENSSL_sk_value(chain, place))) {
            X509_STORE_CTX_set_error(check, X509_V_ERR_UNSUPPORTED_EXTENSION_FEATURE)
            return 0
        }
        return X509_verify_cert(check) > 0 ? 1 : 0
    }
}

// These stop at the end of the bytes: OpenSSL refuses a message that is cut off.
extension Slice<UnsafeRawBufferPointer> {
    fileprivate mutating func takeNumber(bytes: Int) -> Int {
        defer { self = dropFirst(bytes) }
        return prefix(bytes).reduce(0) { $0 << 8 | Int($1) }
    }

    /// Returns the vector's length.
    @discardableResult
    fileprivate mutating func skipVector(lengthBytes: Int) -> Int {
        let length = takeNumber(bytes: lengthBytes)
        self = dropFirst(length)
        return length
    }
}
