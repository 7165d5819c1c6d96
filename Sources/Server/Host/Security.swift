import Base
import Consensus
import EventLoop
import GRPC
import Logging
import TLS

extension MemberOptions {
    var security: ServerSecurity? { credentials.map { ServerSecurity($0, takesPlain: isInsecure) } }

    /// The others would refuse everything that a member says by a certificate that is not its own.
    func checkCertificate(of name: String) throws(StartFailure) {
        guard let own = credentials?.current.own else { return }
        guard own.name == name else {
            throw .usage("this member is called '\(name)', and --cert is '\(own.name)'s (its common name)")
        }
        guard own.mayServe else {
            throw .usage("the certificate of '\(name)' may not be used by a server (extended key usage): swiftwater certs member makes one")
        }
    }

    /// Why no cluster would form with this certificate. `--check-config` fails on these. A start only warns: a lone member may work
    /// all the same, and the files can be replaced while it runs.
    public var certificateProblems: [String] {
        guard let current = credentials?.current else { return [] }
        let listed = initialCluster.first { $0.name == name ?? current.own?.name }?.address
        let address = advertise ?? listed ?? (join == nil ? nil : listen)
        return current.problemsAsMember(at: address?.host).map { "other members would refuse --cert: \($0)" }
    }
}

extension Fetch {
    /// Entries and snapshots go only to members of the configuration, also while there is no leader.
    func isAllowed(to call: ServerCall, in configuration: Configuration?) -> Bool {
        !isForData || call.certificate.map { configuration?[name: $0.name] != nil } ?? true
    }
}

extension Status {
    static let noMember = Status(.permissionDenied, "this certificate is no member's")
}

extension ChannelOptions {
    /// To another member, whose name may be known.
    mutating func secure(by options: MemberOptions, to name: String? = nil) {
        guard let store = options.credentials else { return }
        server = .member(named: name)
        credentials = { store.current }
        allowsPlain = options.isInsecure
    }
}

extension MemberOptions {
    /// Without TLS whoever reaches a port reads and writes everything.
    func checkExposure() throws(StartFailure) {
        let addresses = [listen] + alsoListen + (http.map { [$0] } ?? [])
        guard credentials == nil, !isInsecure, let open = addresses.first(where: { !$0.isLoopback }) else { return }
        let (name, host) = (name ?? "n1", advertise?.host ?? (open.isUnspecified ? "HOST" : open.host))
        throw .usage(
            """
            without TLS, whoever reaches \(open == http ? "--http" : "--listen") \(open) could read and change everything. Make certificates:
              swiftwater certs ca
              swiftwater certs member \(name) \(host)
            and start with --ca certs/ca.crt --cert certs/\(name).crt --key certs/\(name).key. Or say --insecure, where the network keeps others away
            """)
    }
}
