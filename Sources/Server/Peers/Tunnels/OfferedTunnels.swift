import Base
import Consensus
import EventLoop
import GRPC
import Node
import Wire

/// The tunnels that peers offer to this member. They carry its connections along a `ReturnPath`.
final class OfferedTunnels {
    private struct Tunnel {
        let call: ServerCall
        let usesTLS: Bool
        /// Nil until it is used.
        var socket: TCPConnection?
    }

    static let mostPerPeer = 32

    private let loop: Loop
    private let engine: Engine
    private let hasCertificates: Bool
    private let acceptsPlain: Bool
    private let codec = Wire.Codec()
    private var tunnels: [MemberID: [Tunnel]] = [:]
    private(set) var refusedPlainAt: Instant?

    init(_ server: GRPCServer, _ engine: Engine) {
        (loop, self.engine) = (server.loop, engine)
        (hasCertificates, acceptsPlain) = (server.peerSecurity != nil, server.peerSecurity?.takesPlain ?? true)
        loop.residents[ObjectIdentifier(Self.self)] = self
    }

    /// Those of the member that runs on this loop.
    static func on(_ loop: Loop) -> OfferedTunnels? { loop.residents[ObjectIdentifier(Self.self)] as? OfferedTunnels }

    func close() { loop.residents[ObjectIdentifier(Self.self)] = nil }

    /// The caller has checked who makes the offer.
    func accept(_ offer: Wire.TunnelMessage, by call: ServerCall) {
        // Within mutual TLS, a tunnel is no plain text.
        let (peer, allowsPlain) = (offer.header.from, offer.acceptsPlain && (acceptsPlain || call.showsCertificate))
        guard offer.acceptsTLS || allowsPlain else {
            refusedPlainAt = loop.now
            return call.fail(Status(.failedPrecondition, "this member's peers must use TLS"))
        }
        guard tunnels[peer, default: []].count < Self.mostPerPeer else {
            return call.fail(Status(.resourceExhausted, "a peer may have at most \(Self.mostPerPeer) tunnels"))
        }
        if tunnels[peer] == nil { engine.input.heard.append(.returnPath(peer, isOpen: true)) }
        tunnels[peer, default: []].append(Tunnel(call: call, usesTLS: offer.acceptsTLS && (hasCertificates || !allowsPlain)))
        call.onMessage = { [self] _ in end(call, of: peer) }
        call.onCancel = { [self] in end(call, of: peer) }
        call.onHalfClose = { [self] in end(call, of: peer) }
    }

    func usesTLS(to peer: MemberID) -> Bool { tunnels[peer]?.last?.usesTLS ?? true }

    /// Takes the newest unused tunnel: an older one may be on a connection that has died.
    func connect(to peer: MemberID) -> TCPConnection? {
        guard let place = tunnels[peer]?.lastIndex(where: { $0.socket == nil }), let call = tunnels[peer]?[place].call,
            let (near, far) = try? TCPConnection.pair(on: loop, peer: nil)
        else { return nil }
        tunnels[peer]?[place].socket = far
        far.onClose = { [self] _ in end(call, of: peer) }
        call.carry(far, codec)
        return near
    }

    private func end(_ call: ServerCall, of peer: MemberID) {
        guard let place = tunnels[peer]?.firstIndex(where: { $0.call === call }) else { return }
        let socket = tunnels[peer]?.remove(at: place).socket
        socket?.close()
        call.finish()
        guard tunnels[peer]?.isEmpty == true else { return }
        tunnels[peer] = nil
        engine.input.heard.append(.returnPath(peer, isOpen: false))
    }
}
