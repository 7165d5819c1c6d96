import COpenSSL
import Files

/// A PEM file, read into memory. PEM is ASCII, so dropping NUL and non-ASCII bytes decodes UTF-16 and removes byte order marks,
/// including those inside concatenated bundles.
final class PEMFile {
    let bio: OpaquePointer?
    private let path: String
    /// The file begins with a long ASN.1 sequence, and is kept as it is.
    let isDER: Bool

    init(_ path: String) throws(TLSFailure) {
        // The messages below quote the path.
        guard !path.contains("-----BEGIN") else { throw TLSFailure("a certificate or key was given as PEM text: give its file's path") }
        var bytes: [UInt8]
        do { bytes = try File.contents(at: path, limit: 256 << 20) } catch { throw TLSFailure("\(path) cannot be read: \(error)") }
        self.path = path
        bio = BIO_new(BIO_s_mem())
        isDER = bytes.count > 1 && bytes[0] == 0x30 && bytes[1] > 0x80
        if !isDER { bytes.removeAll { $0 == 0 || $0 >= 0x80 } }
        guard bytes.isEmpty || BIO_write(bio, bytes, Int32(bytes.count)) > 0 else { throw .ofOpenSSL("\(path) cannot be read") }
    }

    deinit { BIO_free(bio) }

    /// Lends each certificate to `use`, which returns whether OpenSSL accepted it. An empty or half-written file is an error.
    func forEachCertificate(_ use: (_ certificate: OpaquePointer, _ isFirst: Bool) -> Bool) throws(TLSFailure) {
        defer { withExtendedLifetime(self) {} }
        var isFirst = true
        while let certificate = PEM_read_bio_X509_AUX(bio, nil, { _, _, _, _ in -1 }, nil) {
            defer { X509_free(certificate) }
            guard use(certificate, isFirst) else { throw .ofOpenSSL("cannot use a certificate in \(path)") }
            isFirst = false
        }
        guard ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE else {
            throw .ofOpenSSL("cannot read a certificate from \(path)")
        }
        ERR_clear_error()
        if isFirst { throw TLSFailure("\(path) holds no certificate in PEM format") }
    }

    /// The caller frees the key.
    func privateKey() throws(TLSFailure) -> OpaquePointer {
        defer { withExtendedLifetime(self) {} }
        var isEncrypted = false
        let refusePassword: @convention(c) (UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?) -> Int32 = {
            $3?.storeBytes(of: true, as: Bool.self)
            return -1
        }
        if let key = PEM_read_bio_PrivateKey(bio, nil, refusePassword, &isEncrypted) { return key }
        ERR_clear_error()
        throw TLSFailure(
            isEncrypted ? "\(path) is encrypted; decrypt it with `openssl pkey`" : "\(path) holds no private key in PEM format")
    }
}
