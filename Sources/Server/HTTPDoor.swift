import Base
import EventLoop
import GRPC
import Keyspace
import Logging
import Replica
import TLS

/// A client that speaks HTTP/1.1 at the other end of a socket. Whoever gets it closes the socket.
public struct HTTPVisitor: Sendable {
    public var socket: Int32
    /// HOST:PORT.
    public var peer: String
    public var certificate: Certificate?
    /// It speaks TLS and shows no certificate.
    public var isStranger: Bool
    /// The socket carries one request that came over HTTP/2.
    public var isOverHTTP2 = false
    /// Counts the client until both the loop and the gateway have released it. A client that resets its requests is gone from the loop at
    /// once, while its sockets still wait for the gateway's thread (CVE-2023-44487).
    fileprivate let place: Shares.Place
    fileprivate var pausePermit: Bridge.PausePermit?

    /// Says whether the client may stop reading the next response for any time. It still gives way when connections or memory run short.
    public func allowPauses(_ isAllowed: Bool) { pausePermit?.set(isAllowed) }

    public var host: Substring { peer.withoutPort }
    /// The client has reset its connection or its request: nobody would read an answer.
    public var isGone: Bool { isHungUp(socket) }
    /// The client has ended its side. Browsers give up a request that way; a few clients do it and still read the answer.
    public var hasEnded: Bool { hasPeerEnded(socket) }
}

/// Where clients that speak HTTP/1.1 come in: by the port that gRPC has too, told apart by what they say first, or by one of their own.
/// The gateway answers them on another thread, and gets a socket for each through which the member's loop passes the bytes. So it needs to
/// know nothing of what stands between a client and us, and a client that is slow costs the loop nothing.
///
/// Confined to the member's loop.
final class HTTPDoor: @unchecked Sendable {
    private let loop: Loop
    private let log: Logger
    private let security: ServerSecurity?
    private let serve: @Sendable (HTTPVisitor) -> Void
    private let limit: Int
    private var listener: TCPListener?
    private var bridges: [ObjectIdentifier: Bridge] = [:]
    private let shares = Shares()
    /// Bridges whose bytes did not move at the last look, the longest stuck last.
    private var stuck: [(id: ObjectIdentifier, host: Int?, since: Instant)] = []
    private var lookedAt = Instant.zero
    /// Connections whose first request has not come over TLS yet, oldest first, each with its host's hash.
    private var greeting: [(client: TCPConnection, host: Int?)] = []
    private var tick: EventLoop.Timer!
    /// The gateway takes no more clients: the door refuses them, as long as the port is open.
    var isStopping = false

    /// How long a client may take until its first request comes over TLS.
    private static let greetingTime = Interval.seconds(10)
    /// How long a client may read nothing of what waits for it.
    static let patience = Interval.seconds(20)
    /// A look at all bridges takes far longer than a refusal, and thousands may be refused in a second.
    private static let lookInterval = Interval.milliseconds(20)

    init(_ loop: Loop, _ security: ServerSecurity?, log: Logger, serve: @escaping @Sendable (HTTPVisitor) -> Void) {
        self.loop = loop
        self.security = security
        self.log = log
        self.serve = serve
        limit = ConnectionBudget.ofThisProcess().http
        tick = EventLoop.Timer(loop) { [unowned self] in endStuck() }
    }

    /// Listens where HTTP alone is spoken. The port it got.
    func listen(at address: HostPort) throws(NetworkError) -> UInt16 {
        let listener = try TCPListener(loop, host: address.host, port: address.port)
        listener.onAccept = { [unowned self] client in
            guard let security else { return enter(client, said: Bytes()) }
            let filter = security.filter(on: loop)
            filter.speaksHTTP2 = false
            client.use(filter)
            awaitGreeting(of: client)
        }
        listener.onError = { [log] in log.note(ConnectionEvent(peer: $0.address, kind: .refused("\($0)"))) }
        self.listener = listener
        return listener.port
    }

    /// Who a client is shows when TLS has begun: with its first request.
    private func awaitGreeting(of client: TCPConnection) {
        // They must not take the descriptors that the disk needs.
        if greeting.count >= limit / 2, let oldest = greeting.largestGroup(by: \.host).first?.client {
            greeting.removeAll { $0.client === oldest }
            oldest.close()
        }
        greeting.append((client, client.hostHash))
        let timer = EventLoop.Timer(loop) { [unowned client] in client.close() }
        timer.start(after: Self.greetingTime)
        client.onClose = { [self, unowned client] reason in
            defer { greeting.removeAll { $0.client === client } }
            timer.close()
            guard case .refused(let failure) = reason else { return }
            log.note(ConnectionEvent(peer: client.peerAddress?.description ?? "unknown", kind: .dropped(failure.reason)))
        }
        client.onRead = { [self, unowned client] said in
            timer.close()
            defer { greeting.removeAll { $0.client === client } }
            client.pauseReading()
            (client.onRead, client.onClose) = (nil, nil)
            enter(client, said: said.withUnsafeBytes { Bytes(copying: $0) })
        }
        client.resumeReading()
    }

    /// Takes over a connection whose client has said so much.
    func enter(_ client: TCPConnection, said: Bytes) {
        // Under a flood, most clients are gone before their turn comes.
        guard !client.isReset else { return client.close() }
        guard !isStopping else {
            let body = Failure.stopping.json
            let fields = "Content-Type: application/json\r\nContent-Length: \(body.utf8.count)\r\nConnection: close"
            client.write(Bytes(utf8: "HTTP/1.1 503 Service Unavailable\r\n\(fields)\r\n\r\n\(body)"))
            return client.finish()
        }
        let peer = client.peerAddress?.description ?? "unknown"
        let ofHost = "HTTP/1.1 \(peer.withoutPort)"
        // One host leaves room for the others. Places outlive their bridges for a moment, so there are more of them.
        let isHostFull = shares.count(ofHost) >= limit * 7 / 8
        guard bridges.count < limit && !isHostFull || makeRoom(atHost: isHostFull ? client.hostHash : nil),
            let place = shares.take(of: ["HTTP/1.1": limit * 5 / 4, ofHost: limit]),
            let bridge = Bridge(client, said: said)
        else {
            log.note(ConnectionEvent(peer: peer, kind: .refused("there are \(bridges.count) connections over HTTP already")))
            return client.close()
        }
        let id = ObjectIdentifier(bridge)
        bridges[id] = bridge
        // The connection may outlive the server, which owns this door.
        bridge.onClose = { [self] in
            withExtendedLifetime(place) { bridges[id] = nil }
            if bridges.isEmpty { tick.stop() }
        }
        if !tick.isActive { tick.start(after: .seconds(2), repeating: .seconds(2)) }
        let certificate = (client.filter as? TLSFilter)?.peer
        serve(
            HTTPVisitor(
                socket: bridge.socket, peer: peer, certificate: certificate, isStranger: Access(client) == .stranger, place: place,
                pausePermit: bridge.pausePermit))
    }

    /// Has the gateway answer a request that came over HTTP/2.
    func enter(_ call: ServerCall, _ request: WebRequest) {
        // Beyond half the limit the gateway ends connections, of one client's burst too: a refusal here says at least that nothing was done.
        let peer = call.peerAddress
        guard !isStopping,
            let place = shares.take(of: ["HTTP/2": limit, "host \(peer.withoutPort)": limit * 3 / 4, "connection \(peer)": limit * 3 / 8]),
            let exchange = WebExchange(call, request, on: loop)
        else {
            call.respond(status: 503, [("content-type", "application/json"), ("retry-after", "1")])
            if request.method != "HEAD" { call.send(Bytes(utf8: (isStopping ? Failure.stopping : .tooManyOverHTTP2).json)) }
            return call.finish()
        }
        exchange.onEnd = { withExtendedLifetime(place) {} }
        serve(
            HTTPVisitor(
                socket: exchange.socket, peer: peer, certificate: call.certificate, isStranger: call.isStranger, isOverHTTP2: true,
                place: place))
    }

    /// Lets nobody in any more.
    func close() {
        listener?.close()
        listener = nil
    }

    var isSending: Bool { bridges.values.contains(where: \.isSending) }

    /// The gateway itself ends connections when there are too many. Those that are left are on their way out, and wait for a client that
    /// does not read or hang up: the one that has done so for the longest goes. `host`: the hash of the host that must give way.
    private func makeRoom(atHost host: Int?) -> Bool {
        if loop.now - lookedAt >= Self.lookInterval { look() }
        while let place = stuck.lastIndex(where: { host == nil || $0.host == host }) {
            guard let bridge = bridges[stuck.remove(at: place).id], bridge.stuckSince != nil else { continue }
            bridge.reset()
            return true
        }
        return false
    }

    private func look() {
        lookedAt = loop.now
        for bridge in bridges.values { bridge.look(at: lookedAt) }
        stuck = bridges.compactMap { id, bridge in bridge.stuckSince.map { (id, bridge.host, $0) } }.sorted { $0.since > $1.since }
    }

    private func endStuck() {
        look()
        for bridge in bridges.values where !bridge.mayPause && bridge.stuckSince.map({ lookedAt - $0 >= Self.patience }) == true {
            bridge.reset()
        }
    }
}

extension Failure {
    fileprivate static let tooManyOverHTTP2 = Failure(.unavailable, "too many requests over HTTP/2 at a time: try again")

    /// The body of a refusal that never reaches the gateway, in the form that it has under /v1.
    fileprivate var json: String {
        JSONText.object([("code", .string(Status(self).code.name)), ("message", .string(message)), ("not_applied", .bool(notApplied))]).text
    }
}
