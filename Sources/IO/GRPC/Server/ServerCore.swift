import Admission
import Base
import CNGHTTP2

/// What a registered method does, and for whom.
final class ServerMethod {
    enum Handler {
        /// One request message; one answer or many.
        case message((ServerCall, RawSpan) -> Void)
        /// Any number of request messages.
        case stream((ServerCall) -> Void)
    }

    let path: MethodPath
    let policy: MethodPolicy
    /// Longest request message, in bytes; nil: `ServerOptions.maxMessageBytes`.
    let maxMessageBytes: Int?
    let handler: Handler
    var durations = CallDurations()

    init(path: MethodPath, policy: MethodPolicy = MethodPolicy(.client), maxMessageBytes: Int? = nil, handler: Handler) {
        self.path = path
        self.policy = policy
        self.maxMessageBytes = maxMessageBytes
        self.handler = handler
    }
}

/// What all connections of a server share. It knows no loop: `now` is what it is told.
final class ServerCore {
    let options: ServerOptions
    let ledger: Ledger
    let connections: ConnectionTable
    let flushList: FlushList
    private(set) var methods: [Bytes: ServerMethod] = [:]
    var unknownMethod = Status.noSuchMethod
    var notReady: ((_ path: String) -> Status?)?
    /// See `GRPCServer.onWebRequest`.
    var onWebRequest: ((ServerCall, WebRequest) -> Void)?
    /// See `GRPCServer.gate`, `onCallEnd` and `onCallMeasured`.
    var gate: ((ServerCall) -> Bool)?
    var onCallEnd: ((ServerCall, Status) -> Void)?
    var onCallMeasured: ((ServerCall, StatusCode, Range<Instant>) -> Void)?
    /// Of the calls that such requests become.
    let webMethod = ServerMethod(path: "/web", policy: MethodPolicy(.stranger), handler: .stream { _ in })
    /// Deadlines of calls.
    let deadlines: TimeoutWheel
    /// Handshakes and signs of life of connections.
    let lifeSigns: TimeoutWheel
    /// The time of the latest read, flush or tick.
    var now: Instant
    /// Bytes of answers that clients have not read yet.
    private(set) var outbound: ByteBudget
    /// Bytes of requests that are not yet whole, or whose call is open still: messages and headers.
    private(set) var inbound: ByteBudget
    /// Open calls on all connections.
    var openCalls = 0
    let abandoned = AbandonedCalls()
    let longRequests = LongRequests()
    /// How many connections of each peer are preferred (`ServerSession.prefer`).
    var preferred: [UInt64: Int] = [:]
    private var sessions: [ObjectIdentifier: ServerSession] = [:]
    private var pool: [ServerCall] = []

    let callbacks: OpaquePointer
    let nghttp2Options: OpaquePointer
    /// `:status: 200`, `content-type: application/grpc`.
    let headers: UnsafeMutablePointer<nghttp2_nv>
    /// `grpc-status: 0`.
    let okTrailer: UnsafeMutablePointer<nghttp2_nv>

    /// Finished calls kept for the next ones.
    static let maxPooledCalls = 4096

    init(options: ServerOptions, flushList: FlushList = FlushList(), now: Instant) {
        self.options = options
        self.flushList = flushList
        self.now = now
        ledger = options.ledger
        connections = ConnectionTable(ledger: ledger)
        outbound = ByteBudget(limit: options.maxOutboundBytes)
        inbound = ByteBudget(limit: options.maxInboundBytes)
        deadlines = TimeoutWheel(tick: .milliseconds(5), slots: 2048, now: now)
        lifeSigns = TimeoutWheel(tick: .milliseconds(250), slots: 256, now: now)
        callbacks = ServerSession.makeCallbacks()
        nghttp2Options = HTTP2Setup.makeOptions()
        HTTP2Setup.liftLimitsOnClients(nghttp2Options)
        // `RequestSyntax` checks requests instead.
        nghttp2_option_set_no_http_messaging(nghttp2Options, 1)
        headers = .allocate(capacity: 2)
        headers.initialize(to: HeaderList.field(":status", "200"))
        (headers + 1).initialize(to: HeaderList.field("content-type", "application/grpc"))
        okTrailer = .allocate(capacity: 1)
        okTrailer.initialize(to: HeaderList.field("grpc-status", "0"))
    }

    deinit {
        nghttp2_session_callbacks_del(callbacks)
        nghttp2_option_del(nghttp2Options)
        headers.deallocate()
        okTrailer.deallocate()
    }

    func register(_ method: ServerMethod) {
        precondition(methods[method.path.bytes] == nil, "\(method.path) is registered twice")
        methods[method.path.bytes] = method
    }

    func withdraw(_ path: MethodPath) {
        methods[path.bytes] = nil
        // A connection that called it before remembers it still.
        for session in sessions.values { session.forgetMethods() }
    }

    func add(_ session: ServerSession) { sessions[ObjectIdentifier(session)] = session }

    func remove(_ session: ServerSession) { sessions[ObjectIdentifier(session)] = nil }

    func parkStalledStreams() { for session in sessions.values { session.parkStalledStreams() } }

    // MARK: Calls

    func takeCall() -> ServerCall {
        openCalls += 1
        return pool.popLast() ?? ServerCall()
    }

    /// Takes a finished call back, unless its handler still holds it: then it is the handler's alone, and counts as
    /// abandoned until the handler lets go of it.
    func recycle(_ call: consuming ServerCall, _ abandoned: AbandonedCalls) {
        openCalls -= 1
        var call = call
        if !isKnownUniquelyReferenced(&call) {
            call.abandoned = abandoned
            abandoned.add(bytes: call.requestBytes)
        } else if pool.count < Self.maxPooledCalls {
            pool.append(call)
        }
    }

    // MARK: What is held for clients

    /// Accounts for `more` bytes (fewer, when negative) of requests of `session`. False when that is more than one
    /// connection may have; when it is more than all may have together, some connection pays: see `suspicion`.
    func account(inbound more: Int, of session: ServerSession) -> Bool {
        if session.inboundBytes <= Self.fewBytes { session.muchInboundSince = now }
        session.inboundBytes += more
        if inbound.add(more) { drop(by: \.inboundBytes, since: \.muchInboundSince, over: inbound, "bytes of unfinished requests are held") }
        return more <= 0 || session.inboundBytes <= options.maxInboundBytesPerConnection
    }

    /// Accounts for `more` bytes (fewer, when negative) that wait for the client of `session`.
    func account(outbound more: Int, of session: ServerSession) {
        session.outboundBytes += more
        didAccount(outbound: more, of: session)
    }

    /// The same for bytes that are no messages yet: they do not keep other calls of the connection waiting.
    func account(unsent more: Int, of session: ServerSession) {
        session.unsentBytes += more
        didAccount(outbound: more, of: session)
    }

    private func didAccount(outbound more: Int, of session: ServerSession) {
        if session.heldBytes - more <= Self.fewBytes { session.muchHeldSince = now }
        if outbound.add(more) { drop(by: \.heldBytes, since: \.muchHeldSince, over: outbound, "bytes of answers wait for clients") }
    }

    /// Drops connections until the budget is within its limit, the most suspect first and among them the largest. Bytes of
    /// connections that are closing already do not count.
    private func drop(by bytes: (ServerSession) -> Int, since: (ServerSession) -> Instant, over budget: ByteBudget, _ what: String) {
        let (total, limit) = (budget.total, budget.limit)
        var left = sessions.values.reduce(total) { $1.failure == nil ? $0 : $0 - bytes($1) }
        guard left > limit else { return }
        let holders = sessions.values.filter { $0.failure == nil && bytes($0) > 0 }.map {
            (rank: suspicion(of: $0, holding: bytes($0), since: since($0)), bytes: bytes($0), session: $0)
        }
        for holder in holders.sorted(by: { ($0.rank, $0.bytes) > ($1.rank, $1.bytes) }) where left > limit {
            holder.session.fail("\(total) \(what), \(holder.bytes) of them for this one")
            left -= holder.bytes
        }
    }

    /// Many small squatters must not make one large request or answer pay. Strangers go first, then connections that have held much for a
    /// second; other members and the gateway go last.
    private func suspicion(of session: ServerSession, holding bytes: Int, since: Instant) -> Int {
        if session.isPreferred || session.isOwn { return 0 }
        if session.access == .stranger, !session.isVouchedFor { return 3 }
        return bytes > Self.fewBytes && now - since > .seconds(1) ? 2 : 1
    }

    /// The headers of some open streams.
    private static let fewBytes = 8 << 10
}
