import Base
import Files
import Glibc
public import TLS

/// A certificate that a member makes for itself. It is kept where etcd keeps its own, so clients that pinned that one still connect.
public struct SelfSignedCertificate: Sendable {
    private let files: CredentialFiles
    private let policy: TLSPolicy
    private let days: Int

    /// `files` supplies the authorities and the revocation list.
    public init(with files: CredentialFiles, policy: TLSPolicy, days: Int) { (self.files, self.policy, self.days) = (files, policy, days) }

    /// Makes a new certificate unless `fixtures/NAME` holds one that has not expired.
    package func load(_ name: String, in dataDirectory: String, for urls: [ListenURL]) throws(TLSFailure) -> CredentialStore {
        let directory = "\(dataDirectory)/fixtures/\(name)"
        let (certificate, key) = ("\(directory)/cert.pem", "\(directory)/key.pem")
        var files = files
        (files.certificate, files.key) = (certificate, key)
        if access(certificate, F_OK) == 0, access(key, F_OK) == 0 {
            let store = try CredentialStore(files, policy: policy)
            if store.current.own?.secondsLeft ?? 0 > 0 { return store }
        }
        let hosts = urls.filter { $0.socketPath == nil }.compactMap { $0.address?.host.prefix { $0 != "%" } }.map(String.init)
        let pair = try CertificateMaker.selfSigned(for: Set(hosts + ["localhost", "127.0.0.1"]).sorted(), days: days)
        // A crash must not leave the old certificate beside the new key.
        unlink(certificate)
        try Self.write(pair.key, to: key, mode: 0o600)
        try Self.write(pair.certificate, to: certificate, mode: 0o644)
        return try CredentialStore(files, policy: policy)
    }

    static func write(_ text: String, to path: String, mode: mode_t) throws(TLSFailure) {
        do throws(FileError) {
            try Folder.make(Folder.parent(of: path), mode: 0o700)
            // A crash may have left a draft.
            unlink(path + ".new")
            let draft = try Draft(of: path, at: path + ".new", mode: mode)
            try draft.write(text.utf8Span.span.bytes)
            try draft.commit()
        } catch {
            throw TLSFailure("cannot write \(path): \(error)")
        }
    }
}
