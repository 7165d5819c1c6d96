public import Base
import Glibc
public import TLS

/// Mutual TLS among the members that share a secret. Each derives the same authority from it, and signs its own certificate.
public struct PeerSecret: Sendable {
    /// A guess can be checked against any certificate, so the secret must be random and long.
    public static let lengths = 32...16 << 10
    /// The secret does not expire either.
    private static let days = 36_500

    private let seed: Bytes
    private let policy: TLSPolicy

    public init(_ secret: Bytes, policy: TLSPolicy) { (seed, self.policy) = (Sealing.hmac("peer authority", key: secret), policy) }

    /// Writes only for a new secret or new hosts, so that a member with a full disk still starts.
    package func load(in dataDirectory: String, for hosts: [String]) throws(TLSFailure) -> CredentialStore {
        let hosts = Set(hosts).sorted()
        let name = hexadecimal(Sealing.hmac(Bytes(utf8: hosts.joined(separator: ",")), key: seed).sha1Prefix)
        let directory = "\(dataDirectory)/fixtures/peer-\(name)"
        let (certificate, key, authorities) = ("\(directory)/cert.pem", "\(directory)/key.pem", "\(directory)/ca.pem")
        let files = CredentialFiles(certificate: certificate, key: key, authorities: authorities)
        if let store = try? CredentialStore(files, policy: policy) { return store }
        let authority = try CertificateMaker.authority("Swiftwater peers", days: Self.days, seed: seed)
        let own = try CertificateMaker(authority).sign("Swiftwater peer", for: .member(hosts: hosts), days: Self.days)
        for path in ["\(dataDirectory)/fixtures", directory] { mkdir(path, 0o700) }
        for (text, path) in [(authority.certificate, authorities), (own.key, key), (own.certificate, certificate)] {
            try SelfSignedCertificate.write(text, to: path, mode: 0o600)
        }
        return try CredentialStore(files, policy: policy)
    }
}
