import Admission
import Base
import DequeModule
import EventLoop
import TLS

/// The server's side of one connection: streams become calls.
final class ServerSession: ServerFraming {
    let core: ServerCore
    let seat: Seat
    /// Set where an I/O thread has the socket and does the framing.
    unowned(unsafe) var relay: Relay?
    /// Open calls, as a ring through them: nghttp2 does not tell which streams are open when it is deleted.
    private(set) var calls = CallList<ServerCall>()
    override var openCalls: Int { calls.count }
    /// Calls that are being worked on: not those whose request is not whole, nor those that wait for news.
    var activeCalls = 0
    private var longLivedCalls = 0
    private var widenedWindow = 0
    private var recentMethods = RecentMethods()
    var role = ListenerRole.shared
    var isSecure = false
    var showsCertificate = false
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

    /// Whether it is read first, and departs only when all other connections are gone.
    var isPreferred: Bool { seat.peer != nil }

    private var lifeSign: TimeoutNode!
    private var bytesAtLastSign: UInt64 = 0
    private var pingedAt: Instant?
    /// The connection closes a second after `evict`. Without that deadline, a stream with no window would keep it open for ever.
    private var isEvicted = false

    init(core: ServerCore, seat: Seat, peer: String, isRelayed: Bool = false) {
        self.seat = seat
        self.core = core
        abandoned = AbandonedCalls(ledger: core.ledger)
        super.init(core.setup, peer: peer, flushList: core.flushList)
        abandoned.onFewer = { [unowned(unsafe) self] in markDirty() }
        if !isRelayed { startFraming() }
        lifeSign = TimeoutNode(target: self)
        core.lifeSigns.schedule(lifeSign, at: core.now + core.options.handshakeTimeout)
        core.add(self)
        seat.occupant = self
        markDirty()
    }

    override func meet(_ connection: TCPConnection) { meet(RemoteParty(connection, at: role)) }

    func meet(_ party: RemoteParty) {
        (access, certificate, certifiedCaller, isSecure) = (party.access, party.certificate, party.caller, party.isSecure)
        showsCertificate = party.showsCertificate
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

    override func beginPiece(bytes: Int) {
        bytesAtOnce = max(LongRequests.bytesAtOnce / crowding, LongRequests.leastBytesAtOnce)
    }

    override func hold(inbound more: Int) { _ = core.account(inbound: more, of: self) }
    override func hold(unsent more: Int) { core.account(unsent: more, of: self) }

    /// The connection is gone: its calls are cancelled. Not from within `receive` or `nextOutput`.
    override func end() {
        guard isOpen else { return }
        core.lifeSigns.cancel(lifeSign)
        while let call = calls.first { closeStream(Unmanaged.passUnretained(call).toOpaque()) }
        (bulk.waiting, prompt.waiting) = ([], [])
        abandoned.onFewer = nil
        seat.occupant = nil
        super.end()
        core.remove(self)
    }

    func prefer(as peer: UInt64) {
        guard seat.claim(asPeer: peer) else { return }
        carrier?.readFirst()
        widen(toCarry: core.options.streamWindowBytes / 2)
    }

    func widen(toCarry bytes: Int) {
        // nghttp2 opens a window again only when half of it is used.
        let window = 2 * bytes
        guard window > max(widenedWindow, core.initialWindowBytes) else { return }
        widenedWindow = window
        perform(.streamWindow(window))
        if window > core.options.connectionWindowBytes { perform(.connectionWindow(window)) }
    }

    func perform(_ step: ConnectionStep) { if let relay { relay.send(.connection(step)) } else { apply(step) } }

    // MARK: Calls

    /// A connection may always open a few calls: it may be a probe, or a peer that has yet to greet.
    var mayOpenCall: Bool { openCalls < 8 || isPreferred || core.ledger.admits(.calls, holding: openCalls) }

    /// Raises the stream limit before long-lived calls use it up. At the limit a client waits silently for a stream to end.
    func addLongLivedCall() {
        longLivedCalls += 1
        let usual = core.options.maxConcurrentStreams
        guard streamLimit - longLivedCalls <= usual / 2 else { return }
        streamLimit = longLivedCalls + usual
        perform(.streamLimit(streamLimit))
    }

    func call(stream id: Int32) -> ServerCall? {
        if let relay { relay.input.call(stream: id) } else { stream(id).map { unsafeDowncast($0, to: ServerCall.self) } }
    }

    override func openStream(_ id: Int32) -> ServerCall? {
        guard !isEvicted, mayOpenCall else {
            perform(.refuse(stream: id))
            return nil
        }
        let call = core.takeCall()
        call.open(on: self, stream: id)
        calls.add(call)
        return call
    }

    override func keepsPath(_ path: UnsafeRawBufferPointer, of stream: ServerStream) -> Bool {
        let call = unsafeDowncast(stream, to: ServerCall.self)
        // A second path makes the request malformed, and must not start a second call.
        guard call.serverMethod == nil else { return false }
        call.serverMethod = method(at: path)
        call.serverMethod?.statistics.started += 1
        return call.serverMethod == nil
    }

    override func deliver(_ event: StreamEvent, _ bytes: UnsafeRawBufferPointer, to stream: ServerStream) {
        let call = unsafeDowncast(stream, to: ServerCall.self)
        switch event {
        case .head(let isLast): call.headersReceived(isLast: isLast)
        case .data(let isLastFrame): call.dataReceived(bytes, isLastFrame: isLastFrame)
        case .ended: call.requestEnded()
        case .malformed: call.rejectMalformed()
        case .windowShut: call.windowIsShut(self)
        }
    }

    override func note(_ progress: OutputProgress, of stream: ServerStream) {
        unsafeDowncast(stream, to: ServerCall.self).account(progress, self)
    }

    override func closeStream(_ data: UnsafeMutableRawPointer) {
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

    private func abortStalledCalls(at now: Instant) {
        calls.forEach { $0.abortIfStalled(at: now, after: core.options.stallTimeout) }
    }

    /// Some call's handler waits until it may send again.
    var hasWaitingWriters = false
    var bulk = OutputLane()
    var prompt = OutputLane()

    /// A client that connects anew for each burst escapes its connection's bound on abandoned calls.
    var takesLargeRequests: Bool { isPreferred || core.ledger.admits(.abandonedBytes, holding: abandoned.bytes) }

    func depart() { perform(.depart) }
}

extension ServerSession: Occupant {
    var activity: Seat.Activity {
        if outboundBytes >= ServerCall.writableLimit { return .idle }
        return activeCalls > 0 ? .busy : longLivedCalls > 0 ? .listening : .idle
    }

    /// The GOAWAY tells the client which requests were not taken, so that it can send them elsewhere.
    func evict(because reason: String, isUrgent: Bool) {
        guard !isUrgent, hasSettings, isOpen else {
            fail(reason)
            carrier?.drop()
            return
        }
        calls.forEach { $0.abort(Status(.unavailable, "this connection was closed: \(reason)")) }
        isEvicted = true
        core.lifeSigns.schedule(lifeSign, at: core.now + .seconds(1))
        perform(.lastWord)
    }
}

extension ServerSession: TimeoutTarget {
    /// Half-open connections and those that never shake hands cost memory: they are let go.
    func timeoutExpired(at now: Instant) {
        guard isOpen, failure == nil else { return }
        guard !isEvicted else { return fail("other clients need the slot") }
        if let relay { relay.send(.inspect(silence: core.options.keepaliveTimeout)) } else { checkLife(at: now) }
    }

    /// With an I/O thread, this runs once that thread has inspected the socket.
    func checkLife(at now: Instant) {
        guard isOpen, failure == nil, !isEvicted else { return }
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
            perform(.ping)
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
