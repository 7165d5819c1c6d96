import ArgumentParser
import MemberFiles
import Server
import TLS

/// TLS on peer listeners, and on connections to them.
struct PeerTLSFlags: ParsableArguments {
    @Option(help: ArgumentHelp("Certificate for --listen-peer. Any common name will do.", valueName: "file"))
    var peerCert: String?

    @Option(help: ArgumentHelp("Private key for --peer-cert.", valueName: "file"))
    var peerKey: String?

    @Option(help: ArgumentHelp("Authorities of peers. Implies --require-peer-cert. Default: the system's.", valueName: "file"))
    var peerCa: String?

    @Option(help: ArgumentHelp("Certificate revocation list for peers.", valueName: "file"))
    var peerCrl: String?

    @Option(help: ArgumentHelp("Certificate for connecting to peers. Default: --peer-cert.", valueName: "file"))
    var peerDialCert: String?

    @Option(help: ArgumentHelp("Private key for --peer-dial-cert.", valueName: "file"))
    var peerDialKey: String?

    @Flag(help: "Refuse TLS peers that have no certificate.")
    var requirePeerCert = false

    @Option(help: ArgumentHelp("Accept only peer certificates with one of these common names.", valueName: "name,…"))
    var peerAllowedNames: CommaList<String>?

    @Option(help: ArgumentHelp("Accept only peer certificates for one of these hosts.", valueName: "host,…"))
    var peerAllowedHosts: CommaList<String>?

    @Flag(help: "Accept a peer whose certificate does not name the address that it connects from.")
    var peerSkipAddressCheck = false

    @Flag(help: "Without --peer-cert: encrypt peer traffic with a self-signed certificate. Peers are not authenticated.")
    var peerAutoTls = false

    @Option(
        help: ArgumentHelp(
            "In place of peer certificates: a secret that all members share, such as from `openssl rand -hex 32`.", valueName: "file"))
    var peerSecretFile: String?

    private var requiresCertificate: Bool { requirePeerCert || peerCa != nil }
    private var hasAllowList: Bool { peerAllowedNames != nil || peerAllowedHosts != nil }

    func apply(to listeners: inout ListenerOptions, policy common: TLSPolicy, selfSignedDays: Int) throws(StartFailure) {
        if let peerSecretFile { return try applySecret(in: peerSecretFile, to: &listeners, policy: common) }
        try validate(for: listeners.peers)
        if peerCert != nil || requiresCertificate || hasAllowList { listeners.warnOfPlaintext(among: listeners.peers) }
        listeners.checksPeerAddress = !peerSkipAddressCheck
        var policy = common
        policy.user = .commonName
        policy.trust = peerCa == nil ? .system : .file
        policy.clientCertificates = requiresCertificate ? .required : .notRequested
        (policy.allowedNames, policy.allowedHosts) = (peerAllowedNames?.values ?? [], peerAllowedHosts?.values ?? [])
        var files = CredentialFiles(certificate: peerCert, key: peerKey, authorities: peerCa ?? "", revocations: peerCrl)
        if peerCert == nil, peerAutoTls {
            policy.trust = .nobody
            listeners.selfSignedForPeers = SelfSignedCertificate(with: files, policy: policy, days: selfSignedDays)
            return
        }
        do {
            if peerCert != nil || peerCa != nil { listeners.peerCredentials = try CredentialStore(files, policy: policy) }
            (files.certificate, files.key) = (peerDialCert, peerDialKey)
            if peerDialCert != nil { listeners.dialCredentials = try CredentialStore(files, policy: policy) }
        } catch {
            throw .usage("cannot set up TLS for peers: \(error)")
        }
    }

    private func applySecret(in file: String, to listeners: inout ListenerOptions, policy common: TLSPolicy) throws(StartFailure) {
        guard [peerCert, peerKey, peerCa, peerCrl, peerDialCert, peerDialKey].allSatisfy({ $0 == nil }), !peerAutoTls, !hasAllowList else {
            throw .usage("--peer-secret-file replaces the other TLS settings for peers: remove those")
        }
        guard listeners.hasPeerListener, listeners.peers.allSatisfy(\.isSecure) else {
            throw .usage("--peer-secret-file requires --listen-peer, with https:// URLs only")
        }
        var policy = common
        (policy.user, policy.trust, policy.clientCertificates) = (.commonName, .file, .required)
        let read = { @Sendable () throws(StartFailure) in try readSecret(from: file, for: "peer-secret-file", length: PeerSecret.lengths) }
        listeners.peerSecret = PeerSecret(try read(), in: file, policy: policy, read: read)
    }

    private func validate(for urls: [ListenURL]) throws(StartFailure) {
        guard (peerCert == nil) == (peerKey == nil) else { throw .usage("--peer-cert and --peer-key must be given together") }
        guard (peerDialCert == nil) == (peerDialKey == nil) else {
            throw .usage("--peer-dial-cert and --peer-dial-key must be given together")
        }
        if urls.isEmpty, peerCert != nil || peerDialCert != nil || peerCrl != nil || peerAutoTls || requiresCertificate || hasAllowList {
            throw .usage("the TLS settings for peers require --listen-peer; a shared port uses --cert, --key and --ca")
        }
        guard let secure = urls.first(where: \.isSecure) else { return }
        guard peerCert != nil || peerAutoTls else { throw .usage("\(secure) requires --peer-cert and --peer-key, or --peer-auto-tls") }
        guard peerCert != nil || !requiresCertificate else {
            throw .usage("--peer-auto-tls cannot authenticate peers: set --peer-cert, or remove --peer-ca and --require-peer-cert")
        }
        guard requiresCertificate || !hasAllowList else { throw .usage("--peer-allowed-names and --peer-allowed-hosts require --peer-ca") }
    }
}
