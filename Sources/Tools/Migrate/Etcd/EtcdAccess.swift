import ArgumentParser
import Base
import CLI
import Client
import Console
import TLS

/// The certificates and the user for an etcd.
struct EtcdAccess: ParsableArguments {
    @Option(
        name: [.long, .customLong("etcd-cacert")],
        help: ArgumentHelp("CA certificate for verifying etcd's TLS certificates.", valueName: "FILE")) var etcdCa: String?
    @Option(help: ArgumentHelp("Client certificate for etcd.", valueName: "FILE")) var etcdCert: String?
    @Option(help: ArgumentHelp("Private key for --etcd-cert.", valueName: "FILE")) var etcdKey: String?
    @Option(help: ArgumentHelp("etcd user with the root role ($\(userVariable)).", valueName: "NAME[:PW]"))
    var etcdUser: String?

    static let userVariable = "SWIFTWATER_ETCD_USER"

    /// Asks for the password if none was given.
    func login(in program: Program) throws(UsageError) -> EtcdLogin? {
        guard let text = etcdUser ?? program.environment(Self.userVariable), !text.isEmpty else { return nil }
        // Invalid bytes have been replaced by now, so different passwords would look the same.
        guard !text.unicodeScalars.contains("\u{fffd}") else { throw UsageError("the etcd user and password must be valid UTF-8") }
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return EtcdLogin(user: parts[0], password: parts.count > 1 ? parts[1] : try readPassword(of: "\(parts[0]) in etcd"))
    }

    func credentials(for addresses: String?) throws(UsageError) -> CredentialStore? {
        guard let etcdCa else {
            guard addresses?.lowercased().contains("https://") != true, etcdCert == nil else {
                throw UsageError(
                    "connecting to etcd over TLS needs --etcd-ca, and usually --etcd-cert and --etcd-key",
                    hint: "see docs/operate/migration.md")
            }
            return nil
        }
        guard (etcdCert == nil) == (etcdKey == nil) else { throw UsageError("--etcd-cert and --etcd-key must be given together") }
        do {
            return try CredentialStore(CredentialFiles(certificate: etcdCert, key: etcdKey, authorities: etcdCa))
        } catch {
            throw UsageError("\(error)")
        }
    }
}
