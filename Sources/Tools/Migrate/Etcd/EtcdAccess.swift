import ArgumentParser
import Base
import Client
import TLS

/// The certificates and the user for an etcd.
struct EtcdAccess: ParsableArguments {
    @Option(help: ArgumentHelp("For an etcd with TLS: the authority that has signed its certificates.", valueName: "FILE")) var etcdCa:
        String?
    @Option(help: ArgumentHelp("The certificate that etcd wants to see.", valueName: "FILE")) var etcdCert: String?
    @Option(help: ArgumentHelp("Its key.", valueName: "FILE")) var etcdKey: String?
    @Option(help: ArgumentHelp("For an etcd with passwords: a user with the role root ($\(userVariable)).", valueName: "NAME[:PW]"))
    var etcdUser: String?

    static let userVariable = "SWIFTWATER_ETCD_USER"

    /// Asks for the password if none was given.
    func login(in program: Program) throws(UsageError) -> EtcdLogin? {
        guard let text = etcdUser ?? program.environment(Self.userVariable), !text.isEmpty else { return nil }
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return EtcdLogin(user: parts[0], password: parts.count > 1 ? parts[1] : try readPassword(of: "\(parts[0]) in etcd"))
    }

    func credentials(for addresses: String?) throws(UsageError) -> CredentialStore? {
        guard let etcdCa else {
            guard addresses?.lowercased().contains("https://") != true, etcdCert == nil else {
                throw UsageError("an etcd with TLS needs --etcd-ca, and mostly --etcd-cert and --etcd-key", hint: "see docs/MOVING.md")
            }
            return nil
        }
        guard (etcdCert == nil) == (etcdKey == nil) else { throw UsageError("--etcd-cert and --etcd-key go together") }
        do {
            return try CredentialStore(CredentialFiles(certificate: etcdCert, key: etcdKey, authorities: etcdCa))
        } catch {
            throw UsageError("\(error)")
        }
    }
}
