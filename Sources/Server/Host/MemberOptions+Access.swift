import Consensus
import TLS

extension MemberOptions {
    /// What this member announces. It changes when certificate files are reloaded.
    var accessSettings: AccessSettings {
        let clients = credentials?.current
        let peers = listeners.peerCredentials?.current
        let isPlaintextExposed = isInsecure || (listeners.clients + listeners.clientHTTP).contains(where: \.isExposed)
        let facts: [(setting: AccessSettings, holds: Bool?)] = [
            (.authority, clients?.policy.checksCertificates),
            (.requiredCertificate, clients?.policy.clientCertificates == .required),
            (.revocations, credentials?.files.revocations != nil),
            (.allowList, clients?.policy.hasAllowList),
            (.plaintext, isPlaintextExposed),
            (.auditLog, auditLog != nil),
            (.auditedData, auditsData),
            (.peerListener, listeners.hasPeerListener),
            (.peerAuthority, peers?.policy.checksCertificates),
            (.peerRevocations, listeners.peerCredentials?.files.revocations != nil),
            (.peerAllowList, peers?.policy.hasAllowList),
            (.foreignRevocations, clients?.hasForeignRevocations),
            (.foreignPeerRevocations, peers?.hasForeignRevocations),
            (.clientsPassAsPeers, doClientsPassAsPeers),
            (.openListener, !openListeners.isEmpty),
        ]
        return AccessSettings(facts.filter { $0.holds == true }.map(\.setting))
    }

    /// Under the name `etcd` the peer listener alone decides, as in etcd: its installers give clients and peers one authority.
    private var doClientsPassAsPeers: Bool {
        guard !isNamedEtcd, listeners.peerSecret == nil else { return false }
        guard let clients = credentials?.current, let peers = listeners.peerCredentials?.current else { return false }
        guard clients.policy.checksCertificates, peers.policy.checksCertificates, !peers.policy.hasAllowList else { return false }
        return peers.policy.trust == .system || peers.sharesAuthority(with: clients)
    }

    var revocationProblems: [String] {
        [(credentials, "--crl", "--ca"), (listeners.peerCredentials, "--peer-crl", "--peer-ca")].compactMap { store, list, authorities in
            guard let store, store.current.hasForeignRevocations, let path = store.files.revocations else { return nil }
            return "no trusted authority has issued \(list) \(path): replace it, or add the authority that issued it to \(authorities)"
        }
    }
}

extension TLSPolicy {
    fileprivate var checksCertificates: Bool { clientCertificates != .notRequested }
    fileprivate var hasAllowList: Bool { !allowedNames.isEmpty || !allowedHosts.isEmpty }
}
