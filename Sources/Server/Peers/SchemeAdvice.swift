import Base
import Consensus
import EventLoop
import LogFormat
import Logging
import Node
import Replica

/// Names an order that works when a move from http to https has left members unable to reach each other.
struct SchemeAdvice {
    private static let patience = Interval.seconds(3)

    private var dueAt = Instant.never

    /// Call it every second.
    mutating func review(_ peers: Peers) {
        let now = peers.loop.now
        guard Self.isStuck(peers) else { return dueAt = .never }
        if dueAt == .never { dueAt = now + Self.patience }
        guard now >= dueAt else { return }
        dueAt = now + .seconds(60)
        peers.log.warning(
            """
            some peers use https and others http, and not all can connect. To move to https, first restart every member with its peer \
            certificate, key and CA while it keeps its http:// URL. Then, one member at a time, run 'etcdctl member update' with its \
            https:// URL and restart it with that URL (docs/operate/listeners.md)
            """)
    }

    private static func isStuck(_ peers: Peers) -> Bool {
        guard let own = peers.options.listeners.peers.first else { return false }
        let (engine, members) = (peers.engine, peers.engine.node.replica.configuration.members)
        let missesPeer = members.contains { $0.id != engine.node.identity.member && !engine.node.reaches($0.id) }
        guard missesPeer || engine.node.replica.leader == nil else { return false }
        return members.contains { $0.endpoint.hasPrefix(own.isSecure ? "http://" : "https://") }
            || peers.tunnels.refusedPlainAt.map { peers.loop.now - $0 < patience } ?? false
    }
}
