import Base
import Consensus
import EventLoop
import GRPC
import MemberFiles
import TLS

extension MemberOptions {
    package var security: ServerSecurity? { credentials.map { ServerSecurity($0, takesPlain: isInsecure) } }

    /// The others would refuse everything that a member says by a certificate that is not its own.
    package func checkCertificate(of name: String) throws(StartFailure) {
        guard !listeners.hasPeerListener, let own = credentials?.current.own else { return }
        guard own.name == name else {
            throw .usage("this member is called '\(name)', and --cert is '\(own.name)'s (its common name)")
        }
        guard own.mayServe else {
            throw .usage("the certificate of '\(name)' may not be used by a server (extended key usage): swiftwater certs member makes one")
        }
    }

    /// `--check-config` fails on these. A start only warns: a lone member may work all the same, and the files can be replaced while
    /// it runs.
    public var certificateProblems: [String] { ownCertificateProblems + revocationProblems }

    /// Why no cluster would form with this certificate.
    private var ownCertificateProblems: [String] {
        let store = listeners.hasPeerListener ? listeners.peerCredentials : credentials
        guard let current = store?.current, listeners.dialCredentials == nil else { return [] }
        let listed = initialCluster.first { $0.name == name ?? current.own?.name }?.address
        let address = advertise ?? listed ?? (join == nil ? nil : listen)
        let flag = listeners.hasPeerListener ? "--peer-cert" : "--cert"
        return current.problemsAsMember(at: address?.host).map { "other members would refuse \(flag): \($0)" }
    }
}

extension Fetch {
    /// Entries and snapshots go only to members of the configuration, also while there is no leader.
    package func isAllowed(to call: ServerCall, in configuration: Configuration?) -> Bool {
        !isForData || call.certificate.map { configuration?[name: $0.name] != nil } ?? true
    }
}

extension Status {
    package static let noMember = Status(.permissionDenied, "this certificate does not belong to a member")
}

extension MemberOptions {
    /// An address that other hosts could reach without TLS, unless `--insecure` or `--allow-plaintext` allows that.
    private var exposedAddress: HostPort? {
        guard credentials == nil, !isInsecure, !listeners.hasPeerListener else { return nil }
        let allowed = listeners.allowedPlaintext.filter(\.isExposed).map(\.address)
        return ([listen] + alsoListen + (http.map { [$0] } ?? [])).first { !$0.isLoopback && !allowed.contains($0) }
    }

    /// The remedy is never `--insecure`: beside certificates, that would admit plaintext peers on the shared port.
    private func checkPlaintextListeners() throws(StartFailure) {
        let exposed = (listeners.clients + listeners.clientHTTP + listeners.peers).filter(\.isExposed)
        guard let open = exposed.first(where: { !listeners.allowedPlaintext.contains($0) }) else { return }
        throw .usage(
            """
            without TLS, anyone who can reach \(open) needs no certificate, and anyone on the way can read and change the data. Use \
            https:// or a loopback address. On a trusted network, set --allow-plaintext \(exposed.map(\.description).joined(separator: ","))
            """)
    }

    func checkExposure() throws(StartFailure) {
        try checkPlaintextListeners()
        guard let open = exposedAddress else { return }
        let (name, host) = (name ?? "n1", advertise?.host ?? (open.isUnspecified ? "HOST" : open.host))
        throw .usage(
            """
            without TLS, anyone who can reach \(open == http ? "--http" : "--listen") \(open) can read and change all data. Create certificates:
              swiftwater certs ca
              swiftwater certs member \(name) \(host)
            and start with --ca certs/ca.crt --cert certs/\(name).crt --key certs/\(name).key. On a trusted network, use --insecure instead
            """)
    }
}
