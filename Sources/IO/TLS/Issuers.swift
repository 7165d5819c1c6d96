import COpenSSL

/// Chooses among trusted authorities that share a name, as during a rotation. OpenSSL tells them apart by key identifiers alone, which
/// certificates need not have.
enum Issuers {
    static func chooseBySignature(in store: OpaquePointer?) {
        X509_STORE_set_get_issuer(store) { issuer, check, certificate in
            guard let signer = Issuers.signer(of: certificate, check) else { return X509_STORE_CTX_get1_issuer(issuer, check, certificate) }
            issuer?.pointee = signer
            return 1
        }
    }

    /// A new reference to the authority that signed it, preferably one that is valid now. Nil if there is no choice to make.
    private static func signer(of certificate: OpaquePointer?, _ check: OpaquePointer?) -> OpaquePointer? {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        guard let stack = X509_STORE_CTX_get1_certs(check, X509_get_issuer_name(certificate)) else { return nil }
        let namesakes = (0..<OPENSSL_sk_num(stack)).compactMap { OpaquePointer(OPENSSL_sk_value(stack, $0)) }
        OPENSSL_sk_free(stack)
        defer { for authority in namesakes { X509_free(authority) } }
        guard namesakes.count > 1 else { return nil }
        let signers = namesakes.filter {
            X509_check_issued($0, certificate) == X509_V_OK && X509_verify(certificate, X509_get0_pubkey($0)) == 1
        }
        guard let signer = signers.first(where: isCurrent) ?? signers.first, X509_up_ref(signer) == 1 else { return nil }
        return signer
    }

    private static func isCurrent(_ authority: OpaquePointer) -> Bool {
        X509_cmp_current_time(X509_get0_notBefore(authority)) < 0 && X509_cmp_current_time(X509_get0_notAfter(authority)) > 0
    }
}
