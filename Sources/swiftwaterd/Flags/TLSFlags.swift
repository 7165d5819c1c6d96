import ArgumentParser
import MemberFiles
import Server
import TLS

extension TLSProtocols.Version: ExpressibleByArgument {}

/// TLS on the shared port, and on client and metrics listeners.
struct TLSFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Member certificate (PEM). Without --listen-peer it needs --ca, serverAuth, and the member name as its common name. "
                + "`swiftwater certs` creates these files; they are reloaded when they change.", valueName: "file"))
    var cert: String?

    @Option(help: ArgumentHelp("Private key for --cert.", valueName: "file"))
    var key: String?

    @Option(help: ArgumentHelp("Trusted certificate authorities; the file may contain several.", valueName: "file"))
    var ca: String?

    @Option(help: ArgumentHelp("Certificate revocation list (PEM or DER), as written by `swiftwater certs revoke`.", valueName: "file"))
    var crl: String?

    @Flag(help: "Refuse TLS clients that have no certificate. Without --ca, the system's authorities apply.")
    var requireClientCert = false

    @Option(help: ArgumentHelp("With --require-client-cert: accept only certificates for one of these hosts.", valueName: "host,…"))
    var clientAllowedHosts: CommaList<String>?

    @Option(help: ArgumentHelp("With --require-client-cert: accept only these common names.", valueName: "name,…"))
    var clientAllowedNames: CommaList<String>?

    @Flag(help: "With --listen-peer: do not sign a client in as the user that its certificate names.")
    var ignoreCertUser = false

    @Flag(help: "With --listen-peer and without --cert: serve clients with a self-signed certificate.")
    var autoTls = false

    @Option(help: ArgumentHelp("Validity of new self-signed certificates.", valueName: "days"))
    var autoTlsDays = 365

    @Option(help: ArgumentHelp("Cipher suites for TLS 1.2, by their IANA names.", valueName: "name,…"))
    var cipherSuites: CommaList<String>?

    @Option(help: ArgumentHelp("Oldest accepted TLS version.", valueName: "version"))
    var tlsMinVersion = TLSProtocols.Version.tls12

    @Option(help: ArgumentHelp("Newest accepted TLS version.", valueName: "version"))
    var tlsMaxVersion = TLSProtocols.Version.tls13

    @OptionGroup var peers: PeerTLSFlags

    /// `options` must have its listeners already.
    func apply(to options: inout MemberOptions) throws(StartFailure) {
        var policy = TLSPolicy()
        do {
            policy.protocols = try TLSProtocols(from: tlsMinVersion, to: tlsMaxVersion, cipherSuites: cipherSuites?.values ?? [])
        } catch {
            throw .usage("--cipher-suites, --tls-min-version or --tls-max-version: \(error)")
        }
        guard 1...2_000_000 ~= autoTlsDays || !autoTls && !peers.peerAutoTls else {
            throw .usage("--auto-tls-days must be positive, and at most 2000000 days")
        }
        if let url = options.listeners.allButPeers.first(where: \.isSecure), cert == nil, !autoTls {
            throw .usage("\(url) requires --cert and --key")
        }
        try peers.apply(to: &options.listeners, policy: policy, selfSignedDays: autoTlsDays)
        let hasAllowList = clientAllowedNames != nil || clientAllowedHosts != nil
        if cert != nil || ca != nil || requireClientCert || hasAllowList {
            options.listeners.warnOfPlaintext(among: options.listeners.clients + options.listeners.clientHTTP)
        }
        // Installers name certificate files that do not exist when they turn TLS off.
        let needsFiles = options.listeners.allButPeers.contains(where: \.isSecure) || autoTls && cert == nil
        guard needsFiles || !options.listeners.hasPeerListener else { return }
        guard !hasAllowList || requireClientCert else {
            throw .usage("--client-allowed-names and --client-allowed-hosts require --ca and --require-client-cert")
        }
        (policy.allowedNames, policy.allowedHosts) = (clientAllowedNames?.values ?? [], clientAllowedHosts?.values ?? [])
        policy.clientCertificates = requireClientCert ? .required : ca == nil ? .notRequested : .optional
        if options.listeners.hasPeerListener { try secureClients(&options, &policy) } else { try secureSharedPort(&options, &policy) }
    }

    private func secureSharedPort(_ options: inout MemberOptions, _ policy: inout TLSPolicy) throws(StartFailure) {
        guard !autoTls, !ignoreCertUser else { throw .usage("--auto-tls and --ignore-cert-user require --listen-peer") }
        guard cert != nil || key != nil || ca != nil || crl != nil || requireClientCert else { return }
        guard cert != nil, key != nil, ca != nil else { throw .usage("--cert, --key and --ca must be given together") }
        policy.identifiesMembers = true
        options.credentials = try load(policy)
    }

    private func secureClients(_ options: inout MemberOptions, _ policy: inout TLSPolicy) throws(StartFailure) {
        guard (cert == nil) == (key == nil) else { throw .usage("--cert and --key must be given together") }
        policy.trust = ca != nil ? .file : requireClientCert ? .system : .nobody
        policy.user = ignoreCertUser ? .nobody : .commonName
        options.listeners.admitsAnonymous = policy.clientCertificates == .notRequested
        if cert == nil {
            options.listeners.selfSignedForClients = SelfSignedCertificate(with: files, policy: policy, days: autoTlsDays)
        } else {
            options.credentials = try load(policy)
        }
    }

    private var files: CredentialFiles { CredentialFiles(certificate: cert, key: key, authorities: ca ?? "", revocations: crl) }

    private func load(_ policy: TLSPolicy) throws(StartFailure) -> CredentialStore {
        do { return try CredentialStore(files, policy: policy) } catch { throw .usage("--cert, --key, --ca or --crl: \(error)") }
    }
}

extension ListenerOptions {
    mutating func warnOfPlaintext(among urls: [ListenURL]) {
        warnings += urls.filter { !$0.isSecure }.map { "\($0) has no TLS, so no certificate is checked there" }
    }
}
