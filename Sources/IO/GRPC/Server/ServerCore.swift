import Admission
import Base
import EventLoop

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
    var statistics = MethodStatistics()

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
    let flushList = FlushList()
    private(set) var methods: [Bytes: ServerMethod] = [:]
    var unknownMethod = Status.noSuchMethod
    var notReadyTrailers: [String: Metadata] = [:]
    var notReady: ((_ path: String) -> Status?)?
    var holdsCall: ((ServerCall) -> HoldVerdict)?
    /// See `GRPCServer.onWebRequest`.
    var onWebRequest: ((ServerCall, WebRequest) -> Void)?
    /// See `GRPCServer.gate`, `onCallEnd` and `onCallMeasured`.
    var gate: ((ServerCall) -> Bool)?
    var peerGate: ((ServerCall) -> Status?)?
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
    let slice: TimeSlice
    let uploads: LedgerQueue
    let scratch: ScratchQueue
    /// See `GRPCServer.etcdMessageBytes`.
    var etcdMessageBytes = Int.max
    /// What a client may send on a new stream unasked. Hundreds of waiting uploads fit into the inbound buffer.
    let initialWindowBytes: Int
    /// Below the limit for all connections: a connection that holds too much loses a call, and is not evicted.
    let inboundBytesPerConnection: Int
    /// Open calls on all connections.
    var openCalls: Int { ledger.used(.calls) }
    private var sessions: [ObjectIdentifier: ServerSession] = [:]
    private var pool: [ServerCall] = []

    /// Finished calls kept for the next ones.
    static let maxPooledCalls = 4096

    init(options: ServerOptions, slice: TimeSlice, now: Instant) {
        self.options = options
        self.slice = slice
        self.now = now
        ledger = options.ledger
        connections = ConnectionTable(ledger: ledger)
        uploads = LedgerQueue(for: .uploads, in: ledger) { queue in slice.add(to: .input, for: .member) { queue.wake(at: slice.now) } }
        scratch = ScratchQueue(ledger: ledger)
        initialWindowBytes = min(options.streamWindowBytes, max(64 << 10, ledger.limit(.inbound) / 1_024))
        inboundBytesPerConnection = min(options.maxInboundBytesPerConnection, ledger.limit(.inbound) / 8 * 7)
        deadlines = TimeoutWheel(tick: .milliseconds(5), slots: 2048, now: now)
        lifeSigns = TimeoutWheel(tick: .milliseconds(250), slots: 256, now: now)
    }

    var setup: HTTP2Setup {
        HTTP2Setup(
            streamWindowBytes: initialWindowBytes, connectionWindowBytes: options.connectionWindowBytes,
            maxHeaderListBytes: options.maxHeaderListBytes, maxConcurrentStreams: options.maxConcurrentStreams)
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
        ledger.add(.calls, 1)
        return pool.popLast() ?? ServerCall()
    }

    /// Takes a finished call back, unless its handler still holds it: then it is the handler's alone, and counts as
    /// abandoned until the handler lets go of it.
    func recycle(_ call: consuming ServerCall, _ abandoned: AbandonedCalls) {
        ledger.add(.calls, -1)
        var call = call
        if !isKnownUniquelyReferenced(&call) {
            call.abandoned = abandoned
            abandoned.add(bytes: call.requestBytes)
        } else if pool.count < Self.maxPooledCalls {
            pool.append(call)
        }
    }

    // MARK: What is held for clients

    func refusal(_ account: Ledger.Account, as code: StatusCode = .resourceExhausted) -> Status {
        Status(code, ledger.explainRefusal(account), reason: .atLimit)
    }

    /// Accounts for `more` bytes (fewer, when negative) of requests of `session`. False when that is more than one
    /// connection may have; when it is more than all may have together, some connection pays: see `ConnectionTable`.
    func account(inbound more: Int, of session: ServerSession) -> Bool {
        session.inboundBytes += more
        session.seat.hold(inbound: more, at: now)
        return more <= 0 || session.inboundBytes <= inboundBytesPerConnection
    }

    /// Accounts for `more` bytes (fewer, when negative) that wait for the client of `session`.
    func account(outbound more: Int, of session: ServerSession) {
        session.outboundBytes += more
        session.seat.hold(outbound: more, at: now)
    }

    /// The same for bytes that are no messages yet: they do not keep other calls of the connection waiting.
    func account(unsent more: Int, of session: ServerSession) { session.seat.hold(outbound: more, at: now) }
}
