import COpenSSL

/// The versions and cipher suites that a handshake may agree on.
public struct TLSProtocols: Sendable {
    public enum Version: String, Sendable, CaseIterable {
        case tls12 = "TLS1.2"
        case tls13 = "TLS1.3"

        fileprivate var number: Int { Int(self == .tls12 ? TLS1_2_VERSION : TLS1_3_VERSION) }
    }

    private var (oldest, newest) = (Version.tls12, Version.tls13)
    /// For TLS 1.2, by OpenSSL's names. Empty: the default.
    private var ciphers: [String] = []

    public init() {}

    /// `cipherSuites` are IANA's names, which Go uses too. As in Go, they restrict only TLS 1.2.
    public init(from oldest: Version, to newest: Version, cipherSuites: [String]) throws(TLSFailure) {
        guard oldest.number <= newest.number else { throw TLSFailure("the minimum version is above the maximum") }
        guard oldest == .tls12 || cipherSuites.isEmpty else { throw TLSFailure("the cipher suites of TLS 1.3 cannot be configured") }
        (self.oldest, self.newest) = (oldest, newest)
        for suite in cipherSuites { if let name = try Self.opensslName(of: suite) { ciphers.append(name) } }
        guard ciphers.isEmpty, !cipherSuites.isEmpty else { return }
        guard newest == .tls13 else { throw TLSFailure("none of the cipher suites is available for TLS 1.2") }
        self.oldest = .tls13
    }

    /// Nil for TLS 1.3's suites, and for RC4 and 3DES, which are never offered.
    private static func opensslName(of suite: String) throws(TLSFailure) -> String? {
        let name = String(cString: OPENSSL_cipher_name(suite.hasSuffix("_POLY1305") ? suite + "_SHA256" : suite))
        if name == suite, suite.hasPrefix("TLS_") { return nil }
        if let family = ["TLS_ECDHE_ECDSA_WITH_", "TLS_ECDHE_RSA_WITH_", "TLS_RSA_WITH_"].first(where: suite.hasPrefix) {
            let cipher = suite.dropFirst(family.count)
            if cipher == "RC4_128_SHA" || cipher == "3DES_EDE_CBC_SHA" { return nil }
            if name != "(NONE)", !cipher.hasPrefix("NULL") { return name }
        }
        throw TLSFailure("unknown cipher suite '\(suite)'; use a name such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
    }

    func apply(to context: OpaquePointer) throws(TLSFailure) {
        guard SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, oldest.number, nil) == 1,
            SSL_CTX_ctrl(context, SSL_CTRL_SET_MAX_PROTO_VERSION, newest.number, nil) == 1,
            ciphers.isEmpty || SSL_CTX_set_cipher_list(context, ciphers.joined(separator: ":")) == 1
        else { throw .ofOpenSSL("cannot use these TLS versions and cipher suites") }
    }
}
