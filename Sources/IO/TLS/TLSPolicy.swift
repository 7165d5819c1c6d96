import COpenSSL

/// The rules for connections that use one set of credentials.
public struct TLSPolicy: Sendable {
    /// Who vouches for the other end.
    public enum Trust: Sendable {
        /// `CredentialFiles.authorities`.
        case file
        case system
        /// Servers are not verified, so TLS only encrypts.
        case nobody
    }

    public enum ClientCertificates: Sendable {
        /// A client without one is a stranger, who must sign in.
        case optional
        case required
        case notRequested
    }

    /// Which user a client's certificate stands for.
    public enum User: Sendable { case workloadOrCommonName, commonName, nobody }

    public var trust = Trust.file
    public var clientCertificates = ClientCertificates.optional
    public var user = User.workloadOrCommonName
    /// Clients and peers share a port, so name and key usage tell them apart, and chains must reach a root.
    public var identifiesMembers = false
    /// Unless empty, the other end's common name must be one of these.
    public var allowedNames: [String] = []
    /// Unless empty, the other end's certificate must be valid for one of these names or addresses.
    public var allowedHosts: [String] = []
    public var protocols = TLSProtocols()

    public init() {}

    var serverVerifyMode: Int32 {
        switch clientCertificates {
        case .optional: SSL_VERIFY_PEER
        case .required: SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
        case .notRequested: SSL_VERIFY_NONE
        }
    }

    /// Accepts the chains that Go accepts: any trusted certificate ends one, and a wide extended key usage overrides the key usage.
    static func relax(_ store: OpaquePointer?) {
        X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN))
        X509_STORE_set_verify_cb(store) { isValid, check in
            guard isValid == 0, X509_STORE_CTX_get_error(check) == X509_V_ERR_INVALID_PURPOSE else { return isValid }
            let (uses, both) = (
                X509_get_extended_key_usage(X509_STORE_CTX_get_current_cert(check)), UInt32(XKU_SSL_SERVER | XKU_SSL_CLIENT)
            )
            guard uses & UInt32(XKU_ANYEKU) != 0 || uses & both == both else { return 0 }
            X509_STORE_CTX_set_error(check, X509_V_OK)
            return 1
        }
    }

    /// OpenSSL's callback for the other end's chain.
    static func verify(_ check: OpaquePointer?) -> Int32 {
        let connection = OpaquePointer(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()))
        let policy = TLSFilter.of(SSL_get_rbio(connection)).credentials.policy
        if policy.trust == .nobody, SSL_is_server(connection) == 0 { return 1 }
        guard HandshakeLimits.verify(check) == 1, let shown = X509_STORE_CTX_get0_cert(check) else { return 0 }
        if policy.allows(shown) { return 1 }
        X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED)
        return 0
    }

    func allows(_ certificate: OpaquePointer) -> Bool {
        (allowedNames.isEmpty || allowedNames.contains(Certificate.lastCommonName(of: certificate)))
            && (allowedHosts.isEmpty || allowedHosts.contains(where: AlternativeNames(certificate).isValid))
    }
}
