import Base
import Consensus
import EventLoop
import GRPC
import Wire

/// The tunnels that this member offers on its connection to a peer. Once the peer uses one, it becomes a connection to this member's peer
/// listener, with that listener's handshake and checks.
final class TunnelOffers {
    /// Unused tunnels for a peer that needs them. It may start a snapshot and several single calls at once.
    private static let sparesInUse = 4

    private let channel: Channel
    private let server: GRPCServer
    private let header: Header
    private let codec = Wire.Codec()
    private var spares: [ClientStream] = []
    private var used: [ClientStream] = []
    private var isClosed = false

    init(on channel: Channel, to server: GRPCServer, _ header: Header) {
        (self.channel, self.server, self.header) = (channel, server, header)
    }

    func replenish() {
        guard !isClosed, used.count < OfferedTunnels.mostPerPeer else { return }
        for _ in 0..<max(0, (used.isEmpty ? 1 : Self.sparesInUse) - spares.count) { offer() }
    }

    func close() {
        isClosed = true
        for stream in spares + used { stream.cancel() }
    }

    private func offer() {
        let (stream, security) = (channel.stream(.tunnel), server.peerSecurity)
        spares.append(stream)
        stream.onMessage = { [self] in open(stream, first: $0) }
        stream.onEnd = { [self] _, _ in spares.removeAll { $0 === stream } }
        stream.send(codec.encode(Wire.TunnelMessage(header, acceptsTLS: security != nil, acceptsPlain: security?.takesPlain ?? true)))
    }

    private func open(_ stream: ClientStream, first: RawSpan) {
        guard let (near, far) = try? TCPConnection.pair(on: server.loop, peer: channel.peerAddress) else { return stream.cancel() }
        spares.removeAll { $0 === stream }
        used.append(stream)
        stream.onEnd = { [self] _, _ in
            used.removeAll { $0 === stream }
            far.close()
        }
        far.onClose = { _ in stream.cancel() }
        stream.carry(far, codec)
        stream.onMessage?(first)
        server.acceptPeer(near)
        replenish()
    }
}
