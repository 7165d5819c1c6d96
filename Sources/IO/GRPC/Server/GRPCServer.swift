public import Admission
public import Base
public import EventLoop

/// A gRPC server over HTTP/2, with TLS or by prior knowledge. Confined to its loop: make it, register methods, and stop
/// it on the loop's thread; handlers are called there too, straight from the read of the socket or from an I/O thread's batch.
///
/// Answers are not written when they are given but at the end of the loop's turn, all of a connection in one write.
public final class GRPCServer: @unchecked Sendable {
    public let loop: Loop
    let core: ServerCore
    private let buffer = OutputBuffer()
    private let sources = SourceCheck()
    private var listeners: [TCPListener] = []
    private var links: [ObjectIdentifier: any ServerLink] = [:]
    private var threads: [IOThread] = []
    private var turnEnd: TurnEnd?
    private var deadlineTimer: Timer!
    private var deadlineTimerAt = Instant.never
    private var lifeTimer: Timer!
    private var graceTimer: Timer?
    private var onStopped: (() -> Void)?
    private var isStopping = false
    /// Takes over connections whose clients speak something else than HTTP/2, with what each has said so far. Nil: they are dropped.
    public var onOtherProtocol: ((TCPConnection, Bytes, ListenerRole) -> Void)?
    /// Answers requests over HTTP/2 that are no gRPC. Nil: they are refused.
    public var onWebRequest: ((ServerCall, WebRequest) -> Void)? {
        get { core.onWebRequest }
        set { core.onWebRequest = newValue }
    }
    /// Decides who may call the methods for clients, strangers included. When it says false it fails the call or admits it, now or later.
    /// Nil: everybody but strangers may.
    public var gate: ((ServerCall) -> Bool)? {
        get { core.gate }
        set { core.gate = newValue }
    }
    /// May refuse a method for members to a certificate that looks like a member's.
    public var peerGate: ((ServerCall) -> Status?)? {
        get { core.peerGate }
        set { core.peerGate = newValue }
    }
    /// The stream of a call with a `context` is gone.
    public var onCallEnd: ((ServerCall, Status) -> Void)? {
        get { core.onCallEnd }
        set { core.onCallEnd = newValue }
    }
    /// The stream of a call is gone. Its metadata can still be read.
    public var onCallMeasured: ((ServerCall, StatusCode, Range<Instant>) -> Void)? {
        get { core.onCallMeasured }
        set { core.onCallMeasured = newValue }
    }
    /// The limit on a message that etcd would have with this server's settings; see `EtcdStatus.messageTooLarge`.
    public var etcdMessageBytes: Int {
        get { core.etcdMessageBytes }
        set { core.etcdMessageBytes = newValue }
    }
    private var onDepartures: [() -> Void] = []
    /// The first listener that serves peers.
    private var peerListener: (role: ListenerRole, security: ServerSecurity?)?

    /// Spare and evicted connections at which accepting pauses. `ConnectionTable` lets 64 of them stay open.
    private static let mostUncounted = 96

    public init(loop: Loop, options: ServerOptions = ServerOptions()) {
        self.loop = loop
        core = ServerCore(options: options, slice: loop.slice, now: loop.now)
        deadlineTimer = Timer(loop) { [unowned self] in deadlinesTick() }
        lifeTimer = Timer(loop) { [unowned self] in lifeTick() }
        turnEnd = loop.onTurnEnd { [unowned self] in flush() }
        threads = (0..<options.ioThreads).map { IOThread(name: "io-\($0 + 1)", for: core, on: loop) }
    }

    deinit { turnEnd?.cancel() }

    // MARK: Methods

    /// A method with one request message: unary, or answered by a stream (`send` … `finish`). The handler is called
    /// when the request is complete; the message is lent for the time of the call.
    public func register(
        _ path: MethodPath, maxMessageBytes: Int? = nil, handler: @escaping (ServerCall, RawSpan) -> Void
    ) {
        core.register(
            ServerMethod(path: path, policy: core.options.policy(path), maxMessageBytes: maxMessageBytes, handler: .message(handler)))
    }

    /// A method with a stream of request messages. The handler is called when the headers have come, and sets
    /// `onMessage` and `onHalfClose`.
    public func register(
        stream path: MethodPath, maxMessageBytes: Int? = nil, handler: @escaping (ServerCall) -> Void
    ) {
        core.register(
            ServerMethod(path: path, policy: core.options.policy(path), maxMessageBytes: maxMessageBytes, handler: .stream(handler)))
    }

    /// The answer to a call of a method that is not registered.
    public var unknownMethod: Status {
        get { core.unknownMethod }
        set { core.unknownMethod = newValue }
    }

    /// While `unknownMethod` is UNAVAILABLE, gives the status for paths whose clients need other words.
    public func whileNotReady(_ status: @escaping (_ path: String) -> Status?) { core.notReady = status }

    /// While `unknownMethod` is UNAVAILABLE, calls of this path end with these trailers. Strangers get the usual ones.
    public func whileNotReady(_ path: String, endsWith trailers: Metadata) { core.notReadyTrailers[path] = trailers }

    /// Decides about each call before its method is looked up, and again in each `reviewHeldCalls`.
    public var holdsCall: ((ServerCall) -> HoldVerdict)? {
        get { core.holdsCall }
        set { core.holdsCall = newValue }
    }

    public func reviewHeldCalls() {
        core.now = loop.now
        for session in sessions { session.reviewHeldCalls() }
        startDeadlineTimer()
    }

    /// Forgets a method: it is unknown until it is registered anew. Calls that it has go on.
    public func withdraw(_ path: MethodPath) { core.withdraw(path) }

    /// The registered paths, in byte order.
    public var methods: [MethodPath] { core.methods.values.map(\.path).sorted { $0.bytes < $1.bytes } }

    /// The calls of clients, by method.
    public var clientStatistics: [String: MethodStatistics] {
        Dictionary(uniqueKeysWithValues: core.methods.values.filter { $0.policy.access == .client }.map { ("\($0.path)", $0.statistics) })
    }

    /// Counts a call that had no stream of its own. False if no method has this path.
    public func countCall(of path: Bytes, _ code: StatusCode, _ time: Interval) -> Bool {
        guard let method = core.methods[path] else { return false }
        method.statistics.started += 1
        method.statistics.durations.note(code, time)
        return true
    }

    /// The calls of these methods together.
    public func durations(of paths: [MethodPath]) -> Durations {
        paths.reduce(into: Durations()) { sum, path in
            if let statistics = core.methods[path.bytes]?.statistics, statistics.started > 0 { sum.add(statistics.durations.total) }
        }
    }

    // MARK: Running

    /// Listens; port 0 lets the system choose. The port it got. May be called for several addresses.
    @discardableResult
    public func listen(host: String, port: UInt16) throws(NetworkError) -> UInt16 {
        let listener = try TCPListener(loop, host: host, port: port)
        serve(listener, as: .shared, core.options.security)
        return listener.port
    }

    /// Takes over a listener that has its own role and TLS.
    public func serve(_ listener: TCPListener, as role: ListenerRole, _ security: ServerSecurity?) {
        listener.onAccept = { [unowned self] tcp in accept(tcp, as: role, security) }
        listener.onError = { [unowned self] error in
            core.options.onEvent?(ConnectionEvent(peer: error.address, kind: .refused("\(error)")))
        }
        // An evicted connection keeps its descriptor until its I/O thread gets to close it.
        if !threads.isEmpty, role.usesIOThreads {
            listener.mayAccept = { [core] in core.connections.count - core.ledger.used(.connections) < Self.mostUncounted }
        }
        listeners.append(listener)
        if peerListener == nil, role == .peer || role == .shared { peerListener = (role, security) }
    }

    /// The TLS of the first listener that serves peers.
    public var peerSecurity: ServerSecurity? { peerListener?.security }

    /// Serves a connection as if that listener had accepted it.
    public func acceptPeer(_ tcp: TCPConnection) {
        guard let peerListener, !isStopping else { return tcp.close() }
        accept(tcp, as: peerListener.role, peerListener.security)
    }

    public var options: ServerOptions { core.options }
    public var ledger: Ledger { core.ledger }
    public var connections: ConnectionTable { core.connections }
    public var scratch: ScratchQueue { core.scratch }
    public var connectionCount: Int { links.count }
    public var openCallCount: Int { core.openCalls }
    /// Whether a handler still holds a call whose stream is gone.
    public var hasAbandonedCalls: Bool { ledger.used(.abandonedBytes) > 0 }
    /// Bytes of answers that clients have not read yet.
    public var outboundBytes: Int { ledger.used(.outbound) }

    /// Stops: no new connections and calls, those in flight may finish within `grace`, then what is left is closed.
    /// `completion` is called once the last connection is gone, never from inside this call.
    public func shutdown(grace: Interval, completion: (() -> Void)? = nil) {
        guard !isStopping else { return }
        isStopping = true
        onStopped = completion
        for listener in listeners { listener.close() }
        listeners = []
        for onDeparture in onDepartures { onDeparture() }
        for session in sessions where !session.isPreferred { session.depart() }
        let timer = Timer(loop) { [unowned self] in closeAll("the server is shutting down and the call did not finish in time") }
        timer.start(after: grace)
        graceTimer = timer
        loop.perform { [self] in stopIfDone() }
    }

    /// Calls `handler` when the server begins to stop: the moment to end calls that would go on for ever.
    public func onDeparture(_ handler: @escaping () -> Void) { onDepartures.append(handler) }

    private func closeAll(_ reason: String) {
        for link in links.values { link.close(.closed(reason)) }
    }

    private var sessions: [ServerSession] { links.values.compactMap { $0.session as? ServerSession } }

    private func stopIfDone() {
        guard isStopping else { return }
        guard links.isEmpty else {
            let sessions = sessions
            if sessions.allSatisfy(\.isPreferred) { for session in sessions { session.depart() } }
            return
        }
        turnEnd?.cancel()
        turnEnd = nil
        // Sessions that have ended since the last turn's end: nobody else would let go of them.
        _ = core.flushList.flush()
        deadlineTimer.close()
        lifeTimer.close()
        graceTimer?.close()
        graceTimer = nil
        let onStopped = onStopped
        self.onStopped = nil
        onDepartures = []
        onOtherProtocol = nil
        onWebRequest = nil
        onStopped?()
    }

    // MARK: Connections

    private func accept(_ tcp: TCPConnection, as role: ListenerRole, _ security: ServerSecurity?) {
        let peer = tcp.peerAddress?.description ?? "local"
        core.now = loop.now
        let seat = core.connections.admit(tcp.flow, at: core.now)
        let thread = role.usesIOThreads && security?.sourceRule == nil ? threads.min { $0.connectionCount < $1.connectionCount } : nil
        let session = ServerSession(core: core, seat: seat, peer: peer, isRelayed: thread != nil)
        (session.role, session.isSecure) = (role, security != nil)
        let link: any ServerLink = thread?.adopt(tcp, for: session, security) ?? link(tcp, to: session, security)
        let id = ObjectIdentifier(link)
        links[id] = link
        if let onOtherProtocol { link.onOtherProtocol = { onOtherProtocol($0, $1, role) } }
        link.onClosed = { [unowned self] kind in
            links[id] = nil
            var event = ConnectionEvent(peer: peer, kind: kind)
            if !session.hasSettings { event.unfinishedAt = role }
            core.options.onEvent?(event)
            stopIfDone()
        }
        core.options.onEvent?(ConnectionEvent(peer: peer, kind: .opened))
        if !lifeTimer.isActive { lifeTimer.start(after: core.lifeSigns.tick, repeating: core.lifeSigns.tick) }
        link.start()
    }

    private func link(_ tcp: TCPConnection, to session: ServerSession, _ security: ServerSecurity?) -> SessionLink {
        let (link, seat) = (SessionLink(tcp: tcp, session: session, buffer: buffer, isAccepted: true), session.seat)
        tcp.seat = seat
        link.willReceive = { [unowned(unsafe) self] in
            core.now = loop.now
            seat.heardAt = core.now
        }
        link.didReceive = { [unowned(unsafe) self] in startDeadlineTimer() }
        if let rule = security?.sourceRule { link.sourceCheck = (sources, rule) }
        if let security { tcp.use(security.filter(on: loop)) }
        return link
    }

    private func flush() {
        core.now = loop.now
        // What is left is flushed in the next turn, which a job brings at once.
        if core.flushList.flush() { loop.perform {} }
        startDeadlineTimer()
        for thread in threads { thread.flush() }
    }

    /// Closes all connections as a broken network would: for tests.
    func dropConnections() { for case let link as SessionLink in links.values { link.tcp.reset() } }

    /// Hears no more on any connection, as if the process were stopped: for tests.
    func ignoreConnections() { for case let link as SessionLink in links.values { link.tcp.onRead = nil } }

    // MARK: Time

    /// Most calls end long before their deadlines. The timer is left running then, and finds nothing to do.
    private func startDeadlineTimer() {
        guard core.deadlines.soonest < deadlineTimerAt else { return }
        deadlineTimerAt = core.deadlines.soonest
        deadlineTimer.start(at: deadlineTimerAt)
    }

    private func deadlinesTick() {
        core.now = loop.now
        core.deadlines.advance(to: core.now)
        deadlineTimerAt = .never
        startDeadlineTimer()
    }

    private func lifeTick() {
        core.now = loop.now
        core.lifeSigns.advance(to: core.now)
        core.uploads.expire(at: core.now)
        if ledger.used(.outbound) >= SessionLink.pauseReadingAbove { core.parkStalledStreams() }
        // A session is out of the wheel while its I/O thread inspects the socket.
        if links.isEmpty { lifeTimer.stop() }
    }
}

/// Joins a session to its socket, on this loop or on an I/O thread. `SessionLink` documents each requirement.
protocol ServerLink: AnyObject {
    var session: HTTP2Session { get }
    var onClosed: ((ConnectionEvent.Kind) -> Void)? { get set }
    var onOtherProtocol: ((TCPConnection, Bytes) -> Void)? { get set }
    func start()
    func close(_ reason: ConnectionEvent.Kind)
}

extension SessionLink: ServerLink {}
