import Base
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
        // `write` reports a directory that could not be made.
        for path in ["\(dataDirectory)/fixtures", directory] { mkdir(path, 0o700) }
        // A crash must not leave the old certificate beside the new key.
        unlink(certificate)
        try Self.write(pair.key, to: key, mode: 0o600)
        try Self.write(pair.certificate, to: certificate, mode: 0o644)
        return try CredentialStore(files, policy: policy)
    }

    static func write(_ text: String, to path: String, mode: mode_t) throws(TLSFailure) {
        let draft = path + ".new"
        let file = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode)
        defer { if file >= 0 { close(file) } }
        guard file >= 0, Glibc.write(file, text, text.utf8.count) == text.utf8.count, fsync(file) == 0, rename(draft, path) == 0 else {
            let reason = String(cString: strerror(errno))
            throw TLSFailure("cannot write \(path): \(reason)")
        }
    }
}
