import Base
import EventLoop
import GRPC
public import Keyspace
import Node
import TLS

/// How to connect to another member.
struct PeerRoute {
    let target: HostPort
    var options = ChannelOptions()

    func channel(on loop: Loop) -> Channel { Channel(loop: loop, host: target.host, port: target.port, options: options) }

    /// For a member without certificates, as in etcd. Loaded on first use, because the system has many authorities.
    static let systemTrust: Credentials = {
        var policy = TLSPolicy()
        policy.trust = .system
        do { return try Credentials(CredentialFiles(certificate: nil, key: nil, authorities: ""), policy: policy) } catch {
            fatalError("\(error)")
        }
    }()
}

extension MemberOptions {
    /// `address` is a URL, or a HOST:PORT that has the scheme of this member's first peer listener, unless the flags list it with https.
    func route(toPeerAt address: String, named name: String? = nil) -> PeerRoute {
        let url = address.contains("/") ? ListenURL(address) : nil
        var route = PeerRoute(target: url?.address ?? HostPort(address) ?? HostPort(host: address, port: 0))
        route.options.userAgent = "swiftwaterd"
        let needsTLS = url?.isSecure ?? isListedWithTLS(route.target)
        if needsTLS { route.options.credentials = { PeerRoute.systemTrust } }
        if let own = listeners.peers.first {
            let model = url ?? own
            if model.socketPath != nil { route.options.socketPath = url?.socketPath ?? address }
            if model.isSecure || needsTLS, let store = listeners.dialCredentials ?? listeners.peerCredentials {
                route.options.credentials = { store.current }
            }
        } else if let credentials {
            route.options.server = .member(named: name)
            route.options.credentials = { credentials.current }
            route.options.allowsPlain = isInsecure && !needsTLS
        }
        return route
    }

    private func isListedWithTLS(_ address: HostPort) -> Bool {
        membership.secureAddresses.contains(address) || membership.initialPeers.contains { $0.peerURLs.contains("https://\(address)") }
    }

    /// A member that is added by name is recorded as HOST:PORT, which a cluster without TLS dials in plain text.
    public func refusal(ofDroppingSchemeOf url: String) -> Failure? {
        guard ListenURL(url)?.isSecure == true, !(listeners.peers.first?.isSecure ?? (credentials != nil)) else { return nil }
        return Failure(
            .failedPrecondition, "\(url.abridged) requires TLS, which this cluster's peers do not use: enable it, or use http://")
    }
}
