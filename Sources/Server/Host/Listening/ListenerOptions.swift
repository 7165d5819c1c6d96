import Base
import GRPC
public import TLS

/// The listeners that serve one audience each. A peer listener replaces the shared port, and `MemberOptions.listen` is then its address.
public struct ListenerOptions: Sendable {
    public var clients: [ListenURL] = []
    public var clientHTTP: [ListenURL] = []
    public var peers: [ListenURL] = []
    public var metrics: [ListenURL] = []
    /// The listeners that other hosts may reach without TLS.
    public var allowedPlaintext: [ListenURL] = []
    /// The listeners with TLS that other hosts may use without a certificate or a user.
    public var allowedAnonymous: [ListenURL] = []
    /// Client listeners with TLS ask for no certificate, because there is no authority.
    public var admitsAnonymous = false

    /// The other listeners use `MemberOptions.credentials`.
    public var peerCredentials: CredentialStore?
    /// For connections to peers, if it differs from `peerCredentials`.
    public var dialCredentials: CredentialStore?
    public var checksPeerAddress = true
    /// These become credentials once the data directory is open.
    public var selfSignedForClients: SelfSignedCertificate?
    public var selfSignedForPeers: SelfSignedCertificate?
    public var peerSecret: PeerSecret?
    /// Settings that have no effect on some listener.
    public var warnings: [String] = []

    public init() {}

    public var hasPeerListener: Bool { !peers.isEmpty }
    public var allButPeers: [ListenURL] { clients + clientHTTP + metrics }

    /// etcd lets any certificate without hosts pass, which includes kubeadm's client certificates. A peer's can lack them only if it
    /// is just for dialling.
    package var sourceRule: SourceRule? {
        // Whoever has the secret can sign for any host. The check would only refuse a new pod until DNS has its address.
        guard checksPeerAddress, peerSecret == nil else { return nil }
        return dialCredentials != nil || peerCredentials?.current.policy.allowedNames.isEmpty == false ? .thoseWithHosts : .all
    }
}

extension MemberOptions {
    public var credentialStores: [CredentialStore] {
        [credentials, listeners.peerCredentials, listeners.dialCredentials].compactMap { $0 }
    }

    /// Where clients reach a member that has a peer listener. Empty on a shared port.
    public func clientURLs(at host: String) -> [String] {
        listeners.hasPeerListener ? Self.reachable(listeners.clients, at: host).map(\.description) : []
    }

    /// Where browsers reach a member that has a peer listener.
    package func dashboardAddress(at host: String) -> HostPort? {
        Self.reachable(listeners.clientHTTP.isEmpty ? listeners.clients : listeners.clientHTTP, at: host)
            .first { $0.socketPath == nil }?.address
    }

    /// Local addresses count only if there are no others.
    private static func reachable(_ urls: [ListenURL], at host: String) -> [ListenURL] {
        let remote = urls.filter { $0.socketPath == nil && $0.address?.isLoopback == false }
        return (remote.isEmpty ? urls : remote).map { $0.advertised(at: host) }
    }
}
