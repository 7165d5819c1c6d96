import COpenSSL
import EventLoop
import Glibc

/// Where certificates are. All of them in PEM.
public struct CredentialFiles: Sendable, Hashable {
    /// Our own, and behind it those between it and the authority's.
    public var certificate: String?
    public var key: String?
    /// Whom we trust to say who somebody is: one authority or several. Read only under `TLSPolicy.Trust.file`.
    public var authorities: String
    /// Lists of revoked certificates (RFC 5280, 5), also in DER.
    public var revocations: String?

    public init(certificate: String?, key: String?, authorities: String, revocations: String? = nil) {
        (self.certificate, self.key, self.authorities, self.revocations) = (certificate, key, authorities, revocations)
    }
}

/// Who this process is, and whom it believes. It never changes: when the files do, there are new ones, for new connections.
public final class Credentials: @unchecked Sendable {
    /// OpenSSL counts who uses it, from any thread.
    let context: OpaquePointer
    /// It ends with the first to end of its chain.
    public let own: Certificate?
    /// By `Certificate.id`.
    public let revoked: Set<String>
    /// No trusted authority has issued any of the revocation lists. One is enough, because only clients may show an intermediate.
    public let hasForeignRevocations: Bool
    public let policy: TLSPolicy
    let files: CredentialFiles

    public init(_ files: CredentialFiles, policy: TLSPolicy = TLSPolicy()) throws(TLSFailure) {
        (self.files, self.policy) = (files, policy)
        ERR_clear_error()
        revoked = try files.revocations.map(Self.revoked) ?? []
        guard let context = SSL_CTX_new(TLS_method()) else { throw .withheld("a cipher suite for TLS") }
        do throws(TLSFailure) {
            try Self.setUp(context)
            try policy.protocols.apply(to: context)
            if policy.trust == .file { try Self.trust(files.authorities, context) }
            if policy.trust == .system { SSL_CTX_set_default_verify_paths(context) }
            if !policy.identifiesMembers { TLSPolicy.relax(SSL_CTX_get_cert_store(context)) }
            own = try Self.identify(files, context)
            hasForeignRevocations = policy.trust == .system ? false : try Self.areForeign(files.revocations, to: context)
        } catch {
            SSL_CTX_free(context)
            throw error
        }
        self.context = context
    }

    deinit { SSL_CTX_free(context) }

    /// For a client without certificates, as in etcd. Loaded on first use, because the system has many authorities.
    public static let systemTrust = Result { () throws(TLSFailure) in
        var policy = TLSPolicy()
        policy.trust = .system
        let credentials = try Credentials(CredentialFiles(certificate: nil, key: nil, authorities: ""), policy: policy)
        // OpenSSL itself overlooks a store that it cannot load, and then blames each server's certificate.
        let folders = getenv("SSL_CERT_DIR").map { String(cString: $0) } ?? String(cString: X509_get_default_cert_dir())
        let named = getenv("SSL_CERT_FILE").map { String(cString: $0) }
        guard named != nil || !folders.split(separator: ":").contains(where: { access(String($0), R_OK) == 0 }) else { return credentials }
        do throws(TLSFailure) {
            try PEMFile(named ?? String(cString: X509_get_default_cert_file())).forEachCertificate { _, _ in true }
        } catch {
            throw TLSFailure("cannot load the system's trust store: \(error)")
        }
        return credentials
    }

    /// No finite fields: one ffdhe8192 would hold up the loop.
    private static let groups = ["X25519MLKEM768", "X25519", "P-256", "P-384", "P-521"]

    private static func setUp(_ context: OpaquePointer) throws(TLSFailure) {
        guard swiftwater_tls_set_up(context) != 0 else { throw .withheld("ECDHE with AES-GCM or ChaCha20-Poly1305") }
        // OpenSSL refuses a whole list for one name that it does not know or withholds.
        let offered = groups.filter { swiftwater_tls_set_groups(context, $0) == 1 }
        guard !offered.isEmpty, swiftwater_tls_set_groups(context, offered.joined(separator: ":")) == 1 else {
            throw .withheld("any of \(groups.joined(separator: ", "))")
        }
        ERR_clear_error()
        SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256")
        // For clients. A server sets its own mode.
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nil)
        SSL_CTX_set_cert_verify_callback(context, { check, _ in TLSPolicy.verify(check) }, nil)
        // Sessions with certificates are resumed only where they were made.
        let name: [UInt8] = Array("swiftwater".utf8)
        SSL_CTX_set_session_id_context(context, name, UInt32(name.count))
        // Each ticket copies the session, which decodes the client's certificate again.
        SSL_CTX_set_num_tickets(context, 1)
        SSL_CTX_set_alpn_select_cb(context, chooseProtocol, nil)
    }

    private static func trust(_ file: String, _ context: OpaquePointer) throws(TLSFailure) {
        Issuers.chooseBySignature(in: SSL_CTX_get_cert_store(context))
        try PEMFile(file).forEachCertificate { authority, _ in
            // The names are told to clients, which choose their certificate by them.
            X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) == 1 && SSL_CTX_add_client_CA(context, authority) == 1
        }
    }

    /// The file is the operator's, as the authorities' is: a list applies whatever its signature and its dates.
    static func revoked(in file: String) throws(TLSFailure) -> Set<String> {
        var revoked = Set<String>()
        try forEachList(in: file) { list in
            let entries = X509_CRL_get_REVOKED(list)
            for place in 0..<max(OPENSSL_sk_num(entries), 0) {
                let serial = X509_REVOKED_get0_serialNumber(OpaquePointer(OPENSSL_sk_value(entries, place)))
                revoked.insert(Certificate.id(X509_CRL_get_issuer(list), serial))
            }
        }
        return revoked
    }

    private static func areForeign(_ file: String?, to context: OpaquePointer) throws(TLSFailure) -> Bool {
        guard let file else { return false }
        let authorities = Authorities(of: context)
        var isForeign = true
        try forEachList(in: file) { isForeign = isForeign && !authorities.haveIssued(list: $0) }
        return isForeign
    }

    private static func forEachList(in file: String, _ use: (OpaquePointer) -> Void) throws(TLSFailure) {
        ERR_clear_error()
        let pem = try PEMFile(file)
        defer { withExtendedLifetime(pem) {} }
        var lists = 0
        var isAtEnd = false
        while let list = pem.isDER ? d2i_X509_CRL_bio(pem.bio, nil) : PEM_read_bio_X509_CRL(pem.bio, nil, nil, nil) {
            use(list)
            X509_CRL_free(list)
            lists += 1
            isAtEnd = BIO_ctrl_pending(pem.bio) == 0
        }
        // Any other end is that of a file that is half written.
        guard lists > 0, isAtEnd || ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE else {
            throw .ofOpenSSL("cannot read a certificate revocation list from \(file)")
        }
        ERR_clear_error()
    }

    private static func identify(_ files: CredentialFiles, _ context: OpaquePointer) throws(TLSFailure) -> Certificate? {
        guard let certificate = files.certificate, let key = files.key else { return nil }
        try PEMFile(certificate).forEachCertificate { link, isOwn in
            // The second call is the macro SSL_CTX_add1_chain_cert.
            isOwn ? SSL_CTX_use_certificate(context, link) == 1 : SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, .init(link)) == 1
        }
        let privateKey = try PEMFile(key).privateKey()
        defer { EVP_PKEY_free(privateKey) }
        guard SSL_CTX_use_PrivateKey(context, privateKey) == 1, SSL_CTX_check_private_key(context) == 1 else {
            throw .ofOpenSSL("the private key \(key) does not match \(certificate)")
        }
        guard let shown = SSL_CTX_get0_certificate(context) else { return nil }
        var own = Certificate(shown)
        for link in verify(shown, context).chain { own.end(with: link) }
        return own
    }

    /// The chain that a peer with the same authorities builds, as far as it can be built. `error` is OpenSSL's verdict.
    static func verify(
        _ certificate: OpaquePointer, _ context: OpaquePointer, for purpose: Int32? = nil
    ) -> (chain: [Certificate], error: Int32) {
        let check = X509_STORE_CTX_new()
        defer {
            X509_STORE_CTX_free(check)
            ERR_clear_error()
        }
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), certificate, swiftwater_tls_intermediates(context))
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SSL_CTX_get_security_level(context))
        if let purpose { X509_STORE_CTX_set_purpose(check, purpose) }
        X509_verify_cert(check)
        return (Certificate.all(in: X509_STORE_CTX_get0_chain(check)), X509_STORE_CTX_get_error(check))
    }
}

/// HTTP/2 where the client knows it and the server speaks it here, else HTTP/1.1 (RFC 7301).
private func chooseProtocol(
    _ connection: OpaquePointer?, _ chosen: UnsafeMutablePointer<UnsafePointer<UInt8>?>?, _ length: UnsafeMutablePointer<UInt8>?,
    _ offered: UnsafePointer<UInt8>?, _ offeredLength: UInt32, _: UnsafeMutableRawPointer?
) -> Int32 {
    let speaksHTTP2 = TLSFilter.of(SSL_get_rbio(connection)).speaksHTTP2
    for wanted in speaksHTTP2 ? [StaticString("h2"), "http/1.1"] : ["http/1.1"] {
        var at = 0
        while at < Int(offeredLength), let offered {
            let count = Int(offered[at])
            let name = UnsafeBufferPointer(start: offered + at + 1, count: min(count, Int(offeredLength) - at - 1))
            if wanted.withUTF8Buffer({ $0.elementsEqual(name) }) {
                chosen?.pointee = name.baseAddress
                length?.pointee = UInt8(count)
                return SSL_TLSEXT_ERR_OK
            }
            at += count + 1
        }
    }
    return SSL_TLSEXT_ERR_NOACK
}
