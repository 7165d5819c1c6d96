import Base
import EventLoop
import GRPC
import TLS

/// How to connect to another member.
struct PeerRoute {
    let target: HostPort
    var options = ChannelOptions()

    func channel(on loop: Loop) -> Channel { Channel(loop: loop, host: target.host, port: target.port, options: options) }
}

extension MemberOptions {
    /// `address` is a URL, or a HOST:PORT that has the scheme of this member's first peer listener.
    func route(toPeerAt address: String, named name: String? = nil) -> PeerRoute {
        let url = address.contains("/") ? ListenURL(address) : nil
        var route = PeerRoute(target: url?.address ?? HostPort(address) ?? HostPort(host: address, port: 0))
        route.options.userAgent = "swiftwaterd"
        if let own = listeners.peers.first {
            let model = url ?? own
            if model.socketPath != nil { route.options.socketPath = url?.socketPath ?? address }
            if model.isSecure, let store = listeners.dialCredentials ?? listeners.peerCredentials {
                route.options.credentials = { store.current }
            }
        } else if let credentials {
            route.options.server = .member(named: name)
            route.options.credentials = { credentials.current }
            route.options.allowsPlain = isInsecure
        }
        return route
    }
}
