public import Admission
public import Base
public import EventLoop
public import GRPC
import Glibc
import TLS

/// Serves the clients of a gRPC server that do not speak gRPC: HTTP/1.1 connections, and web requests over HTTP/2. They share that
/// server's ports, TLS, loop and ledger.
///
/// Confined to the loop.
public final class HTTPServer {
    public let loop: Loop
    public let limits: HTTPLimits
    public let ledger: Ledger
    /// By the first digit of the status.
    public internal(set) var responses = [UInt64](repeating: 0, count: 6)
    public internal(set) var unsentBytes = 0

    var calls: [ObjectIdentifier: HTTPCall] = [:]
    var connections: [ObjectIdentifier: HTTP1Connection] = [:]
    var hasAbandoned = false
    private(set) var hasStalledBodies = false
    /// Delays large responses while many are being written, so that a burst does not cost readers their connections.
    let room: LedgerQueue
    private(set) var isStopping = false

    private let table: ConnectionTable
    private let options: ServerOptions
    private let handler: (HTTPCall) -> Void
    private var listener: TCPListener?
    private var ticker: Timer!
    private var lastDate: (second: time_t, text: String) = (0, "")

    static let plainText: HTTPFields = [("Content-Type", "text/plain; charset=utf-8")]
    /// How long the last responses of a shutdown may take to leave.
    private static let flushTime = Interval.milliseconds(500)

    /// `handler` gets each request as soon as its head has arrived.
    public init(beside grpc: GRPCServer, limits: HTTPLimits = HTTPLimits(), handler: @escaping (HTTPCall) -> Void) {
        (loop, table, ledger, options, self.limits, self.handler) = (
            grpc.loop, grpc.connections, grpc.ledger, grpc.options, limits, handler
        )
        room = LedgerQueue(for: .httpResponses, in: ledger) { [loop] queue in loop.perform { queue.wake(at: loop.now) } }
        ticker = Timer(loop, tick)
        grpc.onOtherProtocol = { tcp, said, role in said.withSpan { self.adopt(tcp, as: role).receive($0) } }
        grpc.onWebRequest = { HTTP2Stream.serve($0, $1, on: self) }
    }

    public var connectionCount: Int { connections.count }
    /// Requests whose response has not begun.
    public var waitingCount: Int { calls.values.count { !$0.hasResponded } }

    /// Whether a client has given up a request since the last call.
    public func takeAbandoned() -> Bool { exchange(&hasAbandoned, with: false) }

    /// Opens a port for HTTP/1.1 alone, and returns its number.
    public func listen(host: String, port: UInt16) throws(NetworkError) -> UInt16 {
        let listener = try TCPListener(loop, host: host, port: port)
        listener.onAccept = { [self] tcp in
            if let filter = options.security?.filter(on: loop) {
                filter.speaksHTTP2 = false
                tcp.use(filter)
            }
            adopt(tcp, as: .shared)
        }
        listener.onError = { self.note(.refused("\($0)"), of: $0.address) }
        self.listener = listener
        return listener.port
    }

    /// Closes each connection after its current response. Calls that outlast `grace` get `onShutdown`, and are cut off soon after.
    public func shutdown(grace: Interval, completion: @escaping () -> Void) {
        guard !isStopping else { return }
        isStopping = true
        for connection in connections.values { connection.depart() }
        let deadline = loop.now + grace
        ticker.close()
        ticker = Timer(loop) { [self] in
            if loop.now >= deadline { for call in calls.values { call.onShutdown.take()?() } }
            let sending = connections.values.filter(\.isSending)
            guard calls.isEmpty && sending.isEmpty || loop.now >= deadline + Self.flushTime else { return }
            for call in calls.values { call.abort() }
            for connection in sending { connection.abort() }
            listener.take()?.close()
            ticker.close()
            completion()
        }
        ticker.start(after: .zero, repeating: .milliseconds(5))
    }

    @discardableResult
    private func adopt(_ tcp: TCPConnection, as role: ListenerRole) -> HTTP1Connection {
        let seat = tcp.seat ?? table.admit(tcp.flow, at: loop.now)
        tcp.seat = seat
        let connection = HTTP1Connection(tcp, seat, as: role, of: self)
        connections[ObjectIdentifier(connection)] = connection
        startTicking()
        return connection
    }

    func dispatch(_ call: HTTPCall) {
        if let (status, text) = call.head.refusal { return call.refuse(status, text) }
        calls[ObjectIdentifier(call)] = call
        startTicking()
        call.hold(inbound: call.head.target.utf8.count + call.head.fieldBytes)
        if !call.isClosed { handler(call) }
    }

    func note(_ kind: ConnectionEvent.Kind, of peer: String) { options.onEvent?(ConnectionEvent(peer: peer, kind: kind)) }

    private func startTicking() { if !ticker.isActive { ticker.start(after: .milliseconds(500), repeating: .milliseconds(500)) } }

    private func tick() {
        for connection in connections.values { connection.tick() }
        for call in calls.values { call.tick() }
        hasStalledBodies = calls.values.contains(where: \.hasStalledBody)
        if connections.isEmpty, calls.isEmpty { ticker.stop() }
    }

    /// The time as HTTP writes it: `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110, section 5.6.7).
    var date: String {
        var (now, parts) = (time(nil), tm())
        guard now != lastDate.second else { return lastDate.text }
        gmtime_r(&now, &parts)
        let text = String(unsafeUninitializedCapacity: 64) { strftime($0.baseAddress!, $0.count, "%a, %d %b %Y %H:%M:%S GMT", &parts) }
        lastDate = (now, text)
        return text
    }
}
