import Admission
import Base
import CNGHTTP2
import DequeModule
import EventLoop
import TLS

/// The server's side of one connection: streams become calls.
final class ServerSession: HTTP2Session {
    let core: ServerCore
    let seat: Seat
    /// The call whose header block is being read: header blocks are never interleaved (RFC 9113, 4.3).
    unowned(unsafe) var reading: ServerCall?
    /// Open calls, as a ring through them: nghttp2 does not tell which streams are open when it is deleted.
    private(set) var calls = CallList<ServerCall>()
    var openCalls: Int { calls.count }
    /// Calls that are being worked on: not those whose request is not whole, nor those that wait for news.
    var activeCalls = 0
    private var longLivedCalls = 0
    /// The last SETTINGS_MAX_CONCURRENT_STREAMS that was sent.
    private var streamLimit: Int
    private var recentMethods = RecentMethods()
    var role = ListenerRole.shared
    var isSecure = false
    /// Known before the first call, as TLS is.
    var access = Access.member
    /// Who is at the other end, by a certificate.
    var certificate: Certificate?
    var certifiedCaller = Caller.anonymous
    private var lastToken = (header: Bytes(), caller: Caller.anonymous)
    private let abandoned: AbandonedCalls
    /// Calls that wait in `LongRequests`, and what the input being fed has left of `LongRequests.bytesAtOnce`.
    var longRequests = Deque<LongRequests.Call>()
    var bytesAtOnce = 0
    private var scanner = FrameScanner()
    /// Of the trailers that are being read: gRPC requests have none.
    var trailerBytes = 0
    /// The parts of `inboundBytes` that belong to no call.
    private var headerBlockBytes = 0
    private var streamTableBytes = 0
    private var unfedBytes = 0
    /// See `noteBacklog`.
    private var backlogBytes = 0

    /// What the peer was told about going away.
    enum Departure { case no, noticed, final }
    private(set) var departure = Departure.no
    /// Whether it is read first, and departs only when all other connections are gone.
    var isPreferred: Bool { seat.peer != nil }

    private var lifeSign: TimeoutNode!
    private var bytesAtLastSign: UInt64 = 0
    private var pingedAt: Instant?
    /// The connection closes a second after `evict`. Without that deadline, a stream with no window would keep it open for ever.
    private var isEvicted = false

    init(core: ServerCore, seat: Seat, peer: String) {
        self.seat = seat
        self.core = core
        streamLimit = core.options.maxConcurrentStreams
        abandoned = AbandonedCalls(ledger: core.ledger)
        super.init(peer: peer, flushList: core.flushList)
        abandoned.onFewer = { [unowned(unsafe) self] in markDirty() }
        var session: OpaquePointer?
        let own = Unmanaged.passUnretained(self).toOpaque()
        let result = nghttp2_session_server_new2(&session, core.callbacks, own, core.nghttp2Options)
        precondition(result == 0, "out of memory")
        adopt(session!)
        HTTP2Setup(
            streamWindowBytes: core.initialWindowBytes,
            connectionWindowBytes: core.options.connectionWindowBytes,
            maxHeaderListBytes: core.options.maxHeaderListBytes,
            maxConcurrentStreams: core.options.maxConcurrentStreams
        ).announce(on: session!)
        lifeSign = TimeoutNode(target: self)
        core.lifeSigns.schedule(lifeSign, at: core.now + core.options.handshakeTimeout)
        core.add(self)
        seat.occupant = self
        markDirty()
    }

    /// TLS knows by now who the client is.
    func meet(_ connection: TCPConnection) {
        let party = RemoteParty(connection, at: role)
        (access, certificate, certifiedCaller, isSecure) = (party.access, party.certificate, party.caller, party.isSecure)
        seat.isStranger = access == .stranger
    }

    /// A client sends the same token again and again: it is hashed once.
    func caller(by token: UnsafeRawBufferPointer) -> Caller {
        if lastToken.header.withUnsafeBytes({ Bytes.order($0, token) != 0 }) {
            let header = Bytes(copying: token)
            lastToken = (header, Caller(authorization: header))
        }
        return lastToken.caller
    }

    override func receive(_ bytes: UnsafeRawBufferPointer) -> Bool {
        bytesAtOnce = max(LongRequests.bytesAtOnce / crowding, LongRequests.leastBytesAtOnce)
        scanner.pass(bytes) { _ = super.receive($0) }
        // Huffman codes unpack to less than twice their size.
        set(&headerBlockBytes, to: 2 * scanner.unfinishedHeaderBytes + (reading?.request.memoryBytes ?? 0))
        // nghttp2's tables of streams never shrink. A refused stream stays in them until its reset is sent.
        let streams = min(openCalls + queuedFrames, streamLimit)
        set(&streamTableBytes, to: max(streamTableBytes, (streams - Self.uncountedStreams) * Self.tableBytesPerStream))
        return failure == nil
    }

    private static let uncountedStreams = 256
    private static let tableBytesPerStream = 44

    /// Changes a part of `inboundBytes`. Over the connection's own limit, the next call is refused.
    private func set(_ part: inout Int, to bytes: Int) {
        guard bytes != part, session != nil else { return }
        _ = core.account(inbound: bytes - part, of: self)
        part = bytes
    }

    /// The connection is gone: its calls are cancelled. Not from within `receive` or `nextOutput`.
    override func end() {
        guard session != nil else { return }
        core.lifeSigns.cancel(lifeSign)
        while let call = calls.first { closeCall(Unmanaged.passUnretained(call).toOpaque()) }
        set(&headerBlockBytes, to: 0)
        set(&streamTableBytes, to: 0)
        set(&unfedBytes, to: 0)
        noteBacklog(bytes: 0)
        (bulk.waiting, prompt.waiting) = ([], [])
        abandoned.onFewer = nil
        seat.occupant = nil
        super.end()
        core.remove(self)
    }

    func prefer(as peer: UInt64) {
        guard seat.claim(asPeer: peer) else { return }
        carrier?.readFirst()
        announce(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, core.options.streamWindowBytes)
    }

    private func announce(_ id: nghttp2_settings_id, _ value: Int) {
        guard let session else { return }
        var setting = nghttp2_settings_entry(settings_id: Int32(id.rawValue), value: UInt32(value))
        nghttp2_submit_settings(session, UInt8(NGHTTP2_FLAG_NONE.rawValue), &setting, 1)
        markDirty()
    }

    // MARK: Calls

    /// A connection may always open a few calls: it may be a probe, or a peer that has yet to greet.
    var mayOpenCall: Bool { openCalls < 8 || isPreferred || core.ledger.admits(.calls, holding: openCalls) }

    /// Raises the stream limit before long-lived calls use it up. At the limit a client waits silently for a stream to end.
    func addLongLivedCall() {
        longLivedCalls += 1
        let usual = core.options.maxConcurrentStreams
        guard streamLimit - longLivedCalls <= usual / 2 else { return }
        streamLimit = longLivedCalls + usual
        announce(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streamLimit)
    }

    func openCall(stream id: Int32) {
        let call = core.takeCall()
        call.open(on: self, stream: id)
        calls.add(call)
        reading = call
        nghttp2_session_set_stream_user_data(session, id, Unmanaged.passRetained(call).toOpaque())
    }

    /// The stream is closed, or goes with the connection. `data` is what `openCall` gave to the stream; with
    /// it goes the stream's hold on the call, and often the last one.
    func closeCall(_ data: UnsafeMutableRawPointer) {
        let call = Unmanaged<ServerCall>.fromOpaque(data).takeRetainedValue()
        calls.remove(call)
        if call.isLongLived { longLivedCalls -= 1 }
        if reading === call { reading = nil }
        call.streamClosed()
        core.recycle(consume call, abandoned)
    }

    /// As many calls may go on without a stream as may have one. A limit on resets instead would end the connections of
    /// clients that cancel often, or have short deadlines.
    override var isOverworked: Bool {
        abandoned.count >= core.options.maxConcurrentStreams || abandoned.bytes >= core.inboundBytesPerConnection
            || !longRequests.isEmpty
    }

    /// The method that a `:path` names. The same client calls the same few again and again.
    func method(at path: UnsafeRawBufferPointer) -> ServerMethod? {
        if let known = recentMethods[path] { return known }
        guard let method = core.methods[Bytes(copying: path)] else { return nil }
        recentMethods.insert(method)
        return method
    }

    /// Looks every method up anew at its next call.
    func forgetMethods() { recentMethods.removeAll() }

    override func flushed() {
        if !prompt.waiting.isEmpty { useRoom(in: \.prompt) }
        if !bulk.waiting.isEmpty { useRoom(in: \.bulk) }
        // Calls that asked to be told of room: the list is taken first, as a call may ask again.
        guard hasWaitingWriters else { return }
        hasWaitingWriters = false
        calls.forEach { $0.tellWritable() }
    }

    override func noteBacklog(bytes: Int) {
        guard bytes != backlogBytes, session != nil else { return }
        core.account(unsent: bytes - backlogBytes, of: self)
        backlogBytes = bytes
    }

    override func noteUnfed(bytes: Int) { set(&unfedBytes, to: bytes) }

    private func abortStalledCalls(at now: Instant) {
        calls.forEach { $0.abortIfStalled(at: now, after: core.options.stallTimeout) }
    }

    /// Some call's handler waits until it may send again.
    var hasWaitingWriters = false
    var bulk = OutputLane()
    var prompt = OutputLane()

    /// A client that connects anew for each burst escapes its connection's bound on abandoned calls.
    var takesLargeRequests: Bool { isPreferred || core.ledger.admits(.abandonedBytes, holding: abandoned.bytes) }

    // MARK: Leaving

    /// Lets calls in flight finish and takes no new ones: first a notice, so that calls already on their way are
    /// still taken, then, a round trip later, the last word (RFC 9113, 6.8).
    func depart() {
        guard departure == .no, let session else { return }
        guard hasSettings else { return fail("the server is shutting down") }
        departure = .noticed
        nghttp2_submit_shutdown_notice(session)
        ping()
    }

    /// The answer to a ping came.
    func pingAcknowledged() {
        guard departure == .noticed, let session else { return }
        sayLastWord(on: session)
    }

    private func sayLastWord(on session: OpaquePointer) {
        departure = .final
        nghttp2_submit_goaway(
            session, UInt8(NGHTTP2_FLAG_NONE.rawValue), nghttp2_session_get_last_proc_stream_id(session),
            NGHTTP2_NO_ERROR.rawValue, nil, 0)
        markDirty()
    }
}

extension ServerSession: Occupant {
    var activity: Seat.Activity {
        if outboundBytes >= ServerCall.writableLimit { return .idle }
        return activeCalls > 0 ? .busy : longLivedCalls > 0 ? .listening : .idle
    }

    /// The GOAWAY tells the client which requests were not taken, so that it can send them elsewhere.
    func evict(because reason: String, isUrgent: Bool) {
        guard !isUrgent, hasSettings, let session else {
            fail(reason)
            carrier?.drop()
            return
        }
        calls.forEach { $0.abort(Status(.unavailable, "this connection was closed: \(reason)")) }
        isEvicted = true
        core.lifeSigns.schedule(lifeSign, at: core.now + .seconds(1))
        sayLastWord(on: session)
    }
}

extension ServerSession: TimeoutTarget {
    /// Half-open connections and those that never shake hands cost memory: they are let go.
    func timeoutExpired(at now: Instant) {
        guard session != nil, failure == nil else { return }
        guard !isEvicted else { return fail("other clients need the slot") }
        let options = core.options
        // The client has sent data that this server has had no time to read: it is not silent.
        let waitsForUs = carrier?.waitsForTurn == true || !longRequests.isEmpty
        guard !waitsForUs || hasSettings && bytesReceived != bytesAtLastSign else {
            return core.lifeSigns.schedule(lifeSign, at: now + options.handshakeTimeout)
        }
        abortStalledCalls(at: now)
        if !hasSettings, let waited = carrier?.handshakeWaitedUntil, now < waited + options.handshakeTimeout {
            // The delay was ours.
            core.lifeSigns.schedule(lifeSign, at: waited + options.handshakeTimeout)
        } else if !hasSettings {
            let awaited = !isSecure ? "HTTP/2 settings" : "TLS handshake and HTTP/2 settings"
            fail("no \(awaited) within \(options.handshakeTimeout.milliseconds) ms")
        } else if bytesReceived != bytesAtLastSign {
            bytesAtLastSign = bytesReceived
            pingedAt = nil
            core.lifeSigns.schedule(lifeSign, at: now + options.keepaliveInterval)
        } else if pingedAt == nil || isSuspended(at: now) {
            pingedAt = pingedAt ?? now
            ping()
            core.lifeSigns.schedule(lifeSign, at: now + options.keepaliveTimeout)
        } else {
            let silence = options.keepaliveTimeout.milliseconds
            fail("no response to a keepalive ping within \(silence) ms; \(outboundBytes) bytes are unsent")
        }
    }

    /// A client that is busy or stopped answers no ping, but its kernel still acknowledges them. It keeps its long-lived calls.
    private func isSuspended(at now: Instant) -> Bool {
        guard longLivedCalls > 0, let pingedAt, now - pingedAt < core.options.suspensionTimeout else { return false }
        return carrier?.isSilent(for: core.options.keepaliveTimeout) != true
    }
}

/// The methods that a connection called last, found without making anything.
struct RecentMethods {
    private static let size = 8
    private var methods: [ServerMethod] = []
    private var oldest = 0

    subscript(path: UnsafeRawBufferPointer) -> ServerMethod? {
        for method in methods where method.path.bytes.withUnsafeBytes({ $0.count == path.count && Bytes.order($0, path) == 0 }) {
            return method
        }
        return nil
    }

    mutating func insert(_ method: ServerMethod) {
        if methods.count < Self.size {
            methods.append(method)
        } else {
            methods[oldest] = method
            oldest = (oldest + 1) % Self.size
        }
    }

    mutating func removeAll() { self = RecentMethods() }
}

/// The calls of one connection whose streams are gone while their handlers still work for them. A client that resets its
/// calls as fast as it opens them would otherwise have any number of them running (CVE-2023-44487, CVE-2025-8671).
final class AbandonedCalls {
    /// The call object itself.
    private static let bytesPerCall = 512

    private(set) var count = 0
    /// Of their requests.
    private(set) var bytes = 0
    /// A handler has let go of one. Nil once the connection is gone.
    var onFewer: (() -> Void)?
    private let ledger: Ledger

    init(ledger: Ledger) { self.ledger = ledger }

    func add(bytes more: Int) {
        (count, bytes) = (count + 1, bytes + more)
        ledger.add(.abandonedBytes, more + Self.bytesPerCall)
    }

    func remove(bytes fewer: Int) {
        (count, bytes) = (count - 1, bytes - fewer)
        ledger.add(.abandonedBytes, -fewer - Self.bytesPerCall)
        onFewer?()
    }
}
