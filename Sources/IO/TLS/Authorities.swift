import COpenSSL

/// The authorities that a context trusts, and the intermediates of its own certificate that chain to them.
final class Authorities {
    private let certificates: [OpaquePointer]

    init(of context: OpaquePointer) {
        func elements(_ stack: OpaquePointer?) -> [OpaquePointer] {
            (0..<max(OPENSSL_sk_num(stack), 0)).compactMap { OpaquePointer(OPENSSL_sk_value(stack, $0)) }
        }
        let trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context))
        defer { OPENSSL_sk_free(trusted) }
        let intermediates = elements(swiftwater_tls_intermediates(context)).filter { Credentials.verify($0, context).error == X509_V_OK }
        certificates = elements(trusted) + intermediates.filter { X509_up_ref($0) == 1 }
    }

    deinit { for certificate in certificates { X509_free(certificate) } }

    /// Checks the signature, because unrelated authorities often have the same name.
    func haveIssued(list: OpaquePointer) -> Bool {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        return certificates.contains { authority in
            X509_NAME_cmp(X509_get_subject_name(authority), X509_CRL_get_issuer(list)) == 0
                && X509_CRL_verify(list, X509_get0_pubkey(authority)) == 1
        }
    }

    /// Whether one of the others is one of these, or was issued by one.
    func cover(anyOf others: Authorities) -> Bool {
        defer { ERR_clear_error() }
        return certificates.contains { authority in
            let key = X509_get0_pubkey(authority)
            return others.certificates.contains { other in
                EVP_PKEY_eq(key, X509_get0_pubkey(other)) == 1
                    || X509_check_issued(authority, other) == X509_V_OK && X509_verify(other, key) == 1
            }
        }
    }
}

extension Credentials {
    /// Whether both may trust the same certificate.
    public func sharesAuthority(with other: Credentials) -> Bool {
        let own = Authorities(of: context)
        let theirs = Authorities(of: other.context)
        return own.cover(anyOf: theirs) || theirs.cover(anyOf: own)
    }
}
