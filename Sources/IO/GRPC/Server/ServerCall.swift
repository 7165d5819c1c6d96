public import Admission
public import Base
import CNGHTTP2
public import TLS

/// One call on a server, from its headers to its status. A handler may keep it and answer later, in any turn of
/// the loop; what it says to a call that is over goes nowhere.
///
/// Confined to the server's loop. Objects are used again for later calls, but never while somebody holds them.
public final class ServerCall: ServerStream, ListedCall, @unchecked Sendable {
    // What the handler may set.

    /// Anything the handler wants to find again; 0 at first.
    public var userTag: UInt64 = 0
    /// Who calls, where there is a gate; and what the gate wants to find again. Both stay when the call is closed.
    public var caller = Caller.anonymous
    public var context: AnyObject?
    /// Stays with this object from one call to the next, so that the handler need not allocate it for each.
    public var companion: AnyObject?
    /// The connection's flow; the gate may replace its tenant. It stays when the call is closed.
    public var flow = Flow.member
    /// Streams: each request message in turn, lent for the time of the call. Set it before the handler returns.
    public var onMessage: ((RawSpan) -> Void)?
    /// Streams: bytes have come of a message that is not whole yet.
    public var onPartOfMessage: (() -> Void)?
    /// Streams: the client has sent its last message.
    public var onHalfClose: (() -> Void)?
    /// The call ended before it was answered: the client cancelled it or went away, or its deadline passed (which
    /// the client has been told). Called once, after which nothing else is.
    public var onCancel: (() -> Void)? { didSet { forgetIfClosed() } }
    /// There is room to send again, after `isWritable` was false.
    public var onWritable: (() -> Void)? {
        didSet {
            if isBlocked { session?.hasWaitingWriters = true }
            forgetIfClosed()
        }
    }
    /// Custom metadata for the headers of the answer: set it before the first message.
    public var responseMetadata: Metadata {
        get { headers }
        set {
            headers = newValue
            if let session { perform(.headers(newValue), session) }
        }
    }

    // The stream.

    unowned(unsafe) var session: ServerSession?
    private(set) var openedAt = Instant.zero
    unowned(unsafe) var next: ServerCall?
    unowned(unsafe) var previous: ServerCall?

    // The request.

    enum Phase {
        /// Not in use, or its headers are being read.
        case opening
        /// The handler has it.
        case running
        /// Its status is decided; messages and status may still wait to be sent.
        case ended
        /// The stream is gone.
        case closed
    }
    var phase = Phase.opening
    var serverMethod: ServerMethod?
    var assembler = MessageAssembler()
    var upload: LedgerQueue.Ticket?
    var scratch: ScratchQueue.Ticket?
    /// Why input is collected in `heldMessage` instead of decoded; nil when it is decoded.
    var inputWaits: InputWait?
    enum InputWait { case held, atGate, inLongRequests }
    /// The only message as it was sent, until the handler gets it; while `inputWaits`, all bytes that have come.
    var heldMessage: Bytes?
    /// Of the only message. It stays when the call is closed, as the handler may keep the request.
    var requestBytes = 0
    var isRequestCounted = false
    /// The last compressed message, decompressed: lent until the next one.
    var unpacked = Bytes()
    /// The handler has been given the message, or been told that no more will come.
    var isDispatched = false
    /// Somebody works on its answer.
    var isActive = false {
        didSet { if isActive != oldValue { session?.activeCalls += isActive ? 1 : -1 } }
    }
    var isWindowWide = false
    var isHeldBack = false
    /// DATA bytes taken since the call was held back: the stream's window opens by them when it goes on.
    var heldBackBytes = 0

    // The answer.

    /// Bytes of messages that wait to be framed, here or on an I/O thread.
    var queuedBytes = 0
    /// What the message holds that is made as it is read; 0: there is none.
    var heldBySource = 0
    /// `outgoing.sentPart`, as far as it is accounted for.
    var heldSentPart = 0
    /// See `countUnsent`.
    var heldByHandler = 0
    /// Where its unread bytes count, how many they are, and when the client last read or had nothing to read.
    var lane = OutputLane.Kind.bulk
    var laneBytes = 0
    var readAt = Instant.zero
    /// See `countAsLongLived`.
    var isLongLived = false
    /// `isWritable` has been false, and `onWritable` has not been called since.
    var isBlocked = false
    /// Where this call counts because its handler outlived its stream.
    var abandoned: AbandonedCalls?
    /// Bytes of messages taken or given, whether that has changed since the connection was last looked at, and since when not.
    public internal(set) var movedBytes: UInt64 = 0
    private var seenBytes: UInt64 = 0
    private var stalledSince = Instant.zero
    private(set) var timeout: TimeoutNode!
    public internal(set) var deadline: Instant?
    /// See `expireLate`.
    private var lateStatus: Status?

    /// Bytes in waiting above which `isWritable` is false.
    public static let writableLimit = 256 << 10

    override init() {
        super.init()
        timeout = TimeoutNode(target: self)
    }

    /// Requests up to this size are bounded by their number alone.
    static let smallRequestBytes = 1 << 10

    deinit { abandoned?.remove(bytes: requestBytes) }

    // MARK: What the handler may ask

    public var method: MethodPath { serverMethod?.path ?? "/none" }

    /// Where the client is, "host:port".
    public var peerAddress: String { session?.peer ?? "" }

    /// Who the client is, by its certificate; nil without one.
    public var certificate: Certificate? { session?.certificate }
    public var certificateName: String? { session?.certificate?.name }
    /// Whether the client's certificate is a member's.
    public var isMember: Bool { session?.access == .member && session?.certifiedCaller != .anonymous }
    public var policy: MethodPolicy { serverMethod?.policy ?? MethodPolicy(.client) }
    /// Whether the client speaks TLS and has no certificate.
    public var isStranger: Bool { session?.access == .stranger }

    /// No answer is wanted any more: it was given, or the call was cancelled, or its deadline passed.
    public var isClosed: Bool { phase != .running || session?.hasFailed == true }

    /// Ends the call with `status`, a quarter of its time after its deadline. The client's own timer then comes first, unless this clock is
    /// far off.
    public func expireLate(with status: Status) {
        lateStatus = status
        guard phase == .running, let deadline, let core = session?.core, deadline > core.now else { return }
        core.deadlines.schedule(timeout, at: deadline + Interval(nanoseconds: (deadline - core.now).nanoseconds / 4))
    }

    /// This call only waits for news: its connection may give way to a new one, unless the ledger pins it.
    public func countAsIdle() { isActive = false }

    /// A stream of requests is idle until its handler says otherwise: anybody can open one and send nothing.
    public func countAsActive() { isActive = phase == .running }

    /// Whether a stream should be sent more now; when not, `onWritable` tells when. Not obeying costs memory up to the limit of all
    /// connections, then the connection.
    public var isWritable: Bool { phase == .running && queuedBytes < Self.writableLimit }

    /// The last value of a custom header, as text. Gone when the call is closed.
    public func metadata(_ name: String) -> String? { request.text(name) }

    /// The last value of a custom header whose name ends in `-bin`, decoded. Gone when the call is closed.
    public func binaryMetadata(_ name: String) -> Bytes? { request.bytes(name) }

    /// All custom headers.
    public var metadata: Metadata { request.metadata }

    /// What other calls wait for comes by this call's connection: it is read in every turn, and a server that stops lets go of it
    /// last. That holds for a few connections of each `peer`.
    public func preferConnection(of peer: UInt64) { session?.prefer(as: peer) }

    /// Lets the client keep this many bytes on the way, on a long link.
    public func widenConnection(toCarry bytes: Int) { session?.widen(toCarry: bytes) }

    // MARK: Life

    func open(on session: ServerSession, stream id: Int32) {
        self.session = session
        streamID = id
        flow = session.seat.flow
        phase = .opening
        (caller, inputWaits, requestBytes, isRequestCounted) = (.anonymous, nil, 0, false)
        (syntax, lane, isLongLived) = (RequestSyntax(), .bulk, false)
        if context != nil { context = nil }
        request.listLimit = session.core.options.maxHeaderListBytes
        openedAt = session.core.now
        stalledSince = openedAt
    }

    /// The stream is gone: forgets everything, ready for another.
    func streamClosed() {
        let wasRunning = phase == .running
        phase = .closed
        isActive = false
        if let session {
            measure(session.core)
            if context != nil { session.core.onCallEnd?(self, outgoing.isEnded ? status : Status(.cancelled)) }
            session.core.deadlines.cancel(timeout)
            endUpload(session)
            releaseInput(session)
            outgoing.removeAll()
            account(OutputProgress(dropped: queuedBytes), session)
            if heldByHandler > 0 { session.core.account(unsent: -heldByHandler, of: session) }
            heldByHandler = 0
        }
        session = nil
        if wasRunning { tellCancelled() }
        forgetHandlers()
        request.removeAll()
        serverMethod = nil
        userTag = 0
        isHalfClosed = false
        isDispatched = false
        isWindowWide = false
        isHeldBack = false
        heldBackBytes = 0
        movedBytes = 0
        seenBytes = 0
        headersSent = false
        isDeferred = false
        isBlocked = false
        outgoing.isEnded = false
        outgoing.isFramed = true
        deadline = nil
        lateStatus = nil
        if !trailers.isEmpty { trailers = Metadata() }
        if !headers.isEmpty { headers = Metadata() }
        if !status.isOK { status = .ok }
    }

    /// Reads no clock: `core.now` is the time of the read that brought the call, and then of the flush that ends it.
    private func measure(_ core: ServerCore) {
        guard let serverMethod else { return }
        // A client whose deadline passes often resets the stream before our own timer fires, which started a little later.
        let code: StatusCode =
            outgoing.isEnded ? status.code : core.now + core.deadlines.tick >= deadline ?? .never ? .deadlineExceeded : .cancelled
        serverMethod.statistics.durations.note(code, core.now - openedAt)
        core.onCallMeasured?(self, code, openedAt..<core.now)
    }

    /// Closures often hold the call itself: they must not outlive it.
    private func forgetHandlers() {
        if onMessage != nil { onMessage = nil }
        if onPartOfMessage != nil { onPartOfMessage = nil }
        if onHalfClose != nil { onHalfClose = nil }
        if onCancel != nil { onCancel = nil }
        if onWritable != nil { onWritable = nil }
    }

    /// A handler that comes to its call only after the client has gone sets closures that nothing would ever clear.
    private func forgetIfClosed() { if phase == .closed { forgetHandlers() } }

    /// Memory that the request's messages take, as far as they have come.
    var heldBytes: Int { assembler.capacity + (heldMessage?.count ?? 0) }

    func releaseInput(_ session: ServerSession) {
        _ = session.core.account(inbound: -(heldBytes + request.keptBytes), of: session)
        assembler.removeAll()
        heldMessage = nil
        unpacked = Bytes()
    }

    /// Ends the call when its client neither goes on with a message nor reads one for too long.
    func abortIfStalled(at now: Instant, after limit: Interval) {
        let waits = isLongLived ? assembler.isPartial && !isHeldBack : assembler.isPartial || queuedBytes > 0
        if !waits || movedBytes != seenBytes {
            seenBytes = movedBytes
            stalledSince = now
        } else if now - stalledSince < limit {
            return
        } else if queuedBytes == 0 {
            abort(Status(.deadlineExceeded, "timed out after \(limit.milliseconds / 1000) s waiting for the rest of a message"))
        } else {
            // A status would wait behind what the client does not read.
            reset(NGHTTP2_ENHANCE_YOUR_CALM)
            tellCancelled()
        }
    }

    func tellCancelled() {
        guard let onCancel else { return }
        self.onCancel = nil
        onCancel()
    }

    func tellWritable() {
        guard isBlocked, phase == .running, let onWritable else { return }
        guard isWritable else {
            session?.hasWaitingWriters = true
            return
        }
        isBlocked = false
        onWritable()
    }
}

extension ServerCall: TimeoutTarget {
    func timeoutExpired(at now: Instant) {
        guard phase == .running else { return }
        abort(
            lateStatus ?? Status(.deadlineExceeded, "the call's deadline passed on the server: if it was a write, it may have been applied")
        )
    }
}
