import Base
import Disk
import Glibc
import TLS

/// The files that a member derives from one `PeerSecret`. Blocking.
struct PeerCertificates {
    /// A new secret may reach the members minutes apart. For this long, one that has seen it change works with both.
    static let bridgeSeconds = 15 * 60
    /// The secret does not expire either.
    private static let days = 36_500
    private static let authorityName = "Swiftwater peers"

    let secret: Bytes
    private let seed: Bytes
    private let hosts: [String]
    private let folder: String

    init(secret: Bytes, hosts: [String], in dataDirectory: String) throws(TLSFailure) {
        (self.secret, seed, self.hosts) = (secret, try Sealing.hmac("peer authority", key: secret), Set(hosts).sorted())
        let sum = try Sealing.hmac(Bytes(utf8: self.hosts.joined(separator: ",")), key: seed)
        folder = "\(dataDirectory)/fixtures/peer-\(hexadecimal(sum.sha1Prefix))"
    }

    /// The bridge's age is that of its last file, so a restart neither ends nor extends it.
    var files: CredentialFiles {
        let age = MarkerFile("bridge-cert.pem", in: folder).modificationTime.map { time(nil) - $0.tv_sec }
        return files(prefix: age.map { abs($0) < Self.bridgeSeconds } == true ? "bridge-" : "")
    }

    /// Writes only for a new secret or new hosts, so that a member with a full disk still starts.
    func writeIfNeeded(_ policy: TLSPolicy) throws(TLSFailure) {
        guard (try? Credentials(files(prefix: ""), policy: policy)) == nil else { return }
        try write(prefix: "", alsoTrusting: "", chain: "")
    }

    /// Makes files that trust both authorities, and that both accept.
    func bridge(from previous: PeerCertificates) throws(TLSFailure) {
        let old = try previous.authority()
        let endorsement = try CertificateMaker(old).endorse(successor: Self.authorityName, days: Self.days, seed: seed)
        try write(prefix: "bridge-", alsoTrusting: old.certificate, chain: endorsement)
    }

    private func authority() throws(TLSFailure) -> CertificateMaker.Pair {
        try CertificateMaker.authority(Self.authorityName, days: Self.days, seed: seed)
    }

    private func files(prefix: String) -> CredentialFiles {
        CredentialFiles(
            certificate: "\(folder)/\(prefix)cert.pem", key: "\(folder)/\(prefix)key.pem", authorities: "\(folder)/\(prefix)ca.pem")
    }

    private func write(prefix: String, alsoTrusting other: String, chain: String) throws(TLSFailure) {
        let authority = try authority()
        let own = try CertificateMaker(authority).sign("Swiftwater peer", for: .member(hosts: hosts), days: Self.days)
        // A crash must not leave an old certificate beside the new key.
        unlink("\(folder)/\(prefix)cert.pem")
        for (name, text) in [("ca", authority.certificate + other), ("key", own.key), ("cert", own.certificate + chain)] {
            try SelfSignedCertificate.write(text, to: "\(folder)/\(prefix)\(name).pem", mode: 0o600)
        }
    }
}
