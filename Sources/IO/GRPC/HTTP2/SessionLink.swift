import Base
import EventLoop
import TLS

/// Between a connection and nghttp2.
///
/// Output is gathered into one buffer and written at the end of the turn; while the peer does not take it,
/// nghttp2 is not asked for more, so that what waits stays in the streams' queues, where it is counted.
final class SessionLink: SessionCarrier {
    let tcp: TCPConnection
    let session: HTTP2Session
    private let buffer: OutputBuffer
    /// Called once, when the connection is gone and the session ended.
    var onClosed: ((ConnectionEvent.Kind) -> Void)?
    /// Called before bytes are fed to the session, and after.
    var willReceive: (() -> Void)?
    var didReceive: (() -> Void)?
    /// The kernel takes no more for now.
    private var isBlocked = false
    /// The peer has read output since its last input. It then gets one read however much output is left, so that large responses on a
    /// slow link do not hold back its keep-alives.
    private var hasDrained = false
    private var reason: ConnectionEvent.Kind?
    /// What was read and not fed yet.
    private var rest = Bytes()
    /// `rest` has a place in the time slice.
    private var isRestScheduled = false
    /// Of a connection that was accepted: what the client has said, until it is known what it speaks. Until then nothing is said to it.
    private var opening: Bytes?
    var checks: LinkChecks?
    private var flushTimer: Timer?
    /// Takes over a connection that does not speak HTTP/2, with what its client has said. Nil: such a connection is dropped.
    var onOtherProtocol: ((TCPConnection, Bytes) -> Void)?
    /// Must pass before the first bytes are looked at.
    var sourceCheck: (check: SourceCheck, rule: SourceRule)?

    /// Bytes that are fed between two looks at the clock.
    private var pieceBytes: Int { LongRequests.pieceBytes(isCompressed: session.compresses) }
    /// A client that does not read its answers is not read from either, from so many bytes of answers on.
    static let pauseReadingAbove = 4 << 20
    /// Nor one that does not read the acknowledgements of its PING and SETTINGS frames, from so many on.
    static let maxOwedAcknowledgements = 1000
    /// Nor one for which so many frames of any kind wait: each malformed or refused request leaves a reset behind.
    static let maxQueuedFrames = 20_000
    /// Such a frame, and the stream that lives until the frame is sent.
    private static let bytesPerQueuedFrame = 1 << 10

    init(tcp: TCPConnection, session: HTTP2Session, buffer: OutputBuffer, isAccepted: Bool = false) {
        self.tcp = tcp
        self.session = session
        self.buffer = buffer
        opening = isAccepted ? Bytes() : nil
        session.carrier = self
    }

    func start() {
        tcp.onRead = { [unowned(unsafe) self] bytes in received(bytes) }
        tcp.onDrain = { [unowned(unsafe) self] in drained() }
        // The handlers above need this object until the connection is gone: its last handler holds it.
        tcp.onClose = { [self] reason in closed(reason) }
        tcp.resumeReading()
    }

    private func received(_ bytes: RawSpan) {
        guard let said = opening else { return check(bytes) }
        if let (check, rule) = sourceCheck.take() { return hold(Bytes(copying: bytes), for: check, by: rule) }
        (session as? ServerFraming)?.meet(tcp)
        let all = said.appending(bytes.byteCount) { room in bytes.withUnsafeBytes { room.copyMemory(from: $0) } }
        switch Self.speaksHTTP2(all) {
        case nil: opening = all
        case false? where all[0] == TLSFilter.handshakeRecord && tcp.filter == nil:
            close(.dropped("it speaks TLS, and this server has no certificate"))
        case false? where onOtherProtocol != nil: handOver(all)
        default:
            guard let isOffered = LinkChecks.isOffered(in: all) else { return opening = all }
            opening = nil
            guard isOffered else { return all.withSpan(take) }
            checks = LinkChecks(isClient: false)
            guard all.hasPrefix(LinkChecks.offer), let more = all[LinkChecks.offer.count..<all.count].withUnsafeBytes(open) else {
                return close(.dropped(LinkChecks.corruption))
            }
            Bytes(joining: [LinkChecks.offer, more]).withSpan(take)
        }
    }

    private func check(_ wire: RawSpan) {
        guard case .some = checks else { return take(wire) }
        guard let plain = wire.withUnsafeBytes(open) else { return close(.dropped(LinkChecks.corruption)) }
        plain.withSpan(take)
        session.noteUnfed(bytes: rest.count + (checks?.heldBytes ?? 0))
    }

    private func open(_ wire: UnsafeRawBufferPointer) -> Bytes? { checks?.receive(wire) { [tcp] in tcp.write($0) } }

    private func hold(_ first: Bytes, for check: SourceCheck, by rule: SourceRule) {
        tcp.pauseReading()
        check.check(tcp, by: rule) { [weak self] objection in
            guard let self, tcp.isOpen else { return }
            if let objection { return close(.dropped(objection)) }
            tcp.resumeReading()
            first.withSpan(received)
        }
    }

    /// Whether these are the first bytes of a connection of HTTP/2, whose clients always begin with the same ones (RFC 9113, 3.4). Nil
    /// when there are too few to tell.
    private static func speaksHTTP2(_ bytes: Bytes) -> Bool? {
        // No request of HTTP/1.1 begins like this: the method was reserved for it.
        let preface: Bytes = "PRI "
        guard bytes.count < preface.count else { return bytes.hasPrefix(preface) }
        return preface.hasPrefix(bytes) ? nil : false
    }

    private func handOver(_ said: Bytes) {
        // Its handlers are what holds this object.
        withExtendedLifetime(self) {
            let onOtherProtocol = onOtherProtocol
            tcp.pauseReading()
            tcp.onRead = nil
            tcp.onDrain = nil
            tcp.onClose = nil
            reason = .handedOver
            closed(.local)
            onOtherProtocol?(tcp, said)
        }
    }

    private func take(_ bytes: RawSpan) {
        hasDrained = false
        rest = bytes.withUnsafeBytes { bytes in
            let taken = feed(bytes)
            return taken < bytes.count ? Bytes(copying: UnsafeRawBufferPointer(rebasing: bytes[taken...])) : Bytes()
        }
        session.meter?.received += bytes.byteCount
        if !rest.isEmpty { session.noteUnfed(bytes: rest.count) }
        afterFeeding()
    }

    /// Feeds what the turn has time for: one read may hold requests that take a second. How many bytes that was.
    private func feed(_ bytes: UnsafeRawBufferPointer) -> Int {
        willReceive?()
        defer { didReceive?() }
        session.crowding = tcp.loop.crowding
        guard bytes.count > pieceBytes, !tcp.isReadFirst || session.compresses else {
            _ = session.receive(bytes)
            return bytes.count
        }
        let end = tcp.loop.now + tcp.loop.timePerRead
        var taken = 0
        repeat {
            let piece = bytes[taken..<min(taken + pieceBytes, bytes.count)]
            _ = session.receive(UnsafeRawBufferPointer(rebasing: piece))
            taken += piece.count
        } while taken < bytes.count && session.failure == nil && !session.isFull && tcp.loop.now < end
        return session.failure == nil ? taken : bytes.count
    }

    /// Goes on where the time was up. Nothing more is read before all of it was fed.
    private func feedRest() {
        isRestScheduled = false
        guard tcp.isOpen, reason == nil else { return }
        let taken = rest.withUnsafeBytes { feed($0) }
        rest = rest[taken..<rest.count]
        if rest.isEmpty {
            // A slice keeps the whole copy.
            rest = Bytes()
            session.noteUnfed(bytes: 0)
        }
        afterFeeding()
    }

    private func afterFeeding() {
        if session.failure != nil {
            drop()
        } else if hasManyFrames {
            // One turn may read many times.
            flush()
        }
        if !rest.isEmpty || session.isFull { pause() }
    }

    private func pause() {
        tcp.pauseReading()
        guard !rest.isEmpty, !isRestScheduled, !session.isFull else { return }
        isRestScheduled = true
        tcp.loop.slice.add(to: .input, for: tcp.flow) { [self] in feedRest() }
    }

    func flush() {
        guard tcp.isOpen, opening == nil || session.failure != nil else { return }
        if let due = session.willFlush(at: tcp.loop.turnTime) { flushAgain(at: due) } else { flushTimer?.stop() }
        while !isBlocked, buffer.fill(from: session) {
            if let sealed = checks?.send(buffer.bytes) { isBlocked = !tcp.write(sealed) } else { isBlocked = !tcp.write(buffer.bytes) }
        }
        session.noteBacklog(bytes: isBlocked ? tcp.queuedBytes + session.queuedFrames * Self.bytesPerQueuedFrame : 0)
        if session.failure != nil {
            drop()
        } else if session.isOver, !isBlocked {
            finish(session.complaint.map { .dropped($0) } ?? .closed("both sides are done"))
        } else if mustWait || !rest.isEmpty {
            pause()
        } else {
            tcp.resumeReading()
        }
    }

    private func flushAgain(at due: Instant) {
        let timer = flushTimer ?? Timer(tcp.loop) { [session] in session.markDirty() }
        flushTimer = timer
        if !timer.isActive { timer.start(at: due) }
    }

    /// Whether the peer is read from again only when it has read its answers, or when work that it began is done.
    private var mustWait: Bool {
        session.isOverworked || isBlocked && (hasManyAnswers && !hasDrained || hasManyFrames)
    }

    /// A client reads on however many requests wait: a leader with a long backlog must hear its follower.
    private var hasManyAnswers: Bool { session.outboundBytes > Self.pauseReadingAbove && session is ServerFraming }

    private var hasManyFrames: Bool {
        session.owedAcknowledgements > Self.maxOwedAcknowledgements || session.queuedFrames > Self.maxQueuedFrames
    }

    private func drained() {
        (isBlocked, hasDrained) = (false, true)
        session.markDirty()
    }

    /// Closes because of `session.failure`, with what nghttp2 still wants to say about it.
    func drop() {
        guard tcp.isOpen else { return }
        reason = .dropped(session.failure ?? session.complaint ?? "unknown")
        if session.mustReset || hasLongKernelQueue { tcp.reset() } else { tcp.close() }
    }

    var handshakeWaitedUntil: Instant? { tcp.handshakeWaitedUntil }

    var waitsForTurn: Bool { tcp.waitsForTurn || !rest.isEmpty }

    var isReset: Bool { tcp.isReset }

    func readFirst() { tcp.isReadFirst = true }

    func isSilent(for interval: Interval) -> Bool { tcp.isOpen && tcp.isSilent(for: interval) }

    /// Says goodbye and closes, once what was said has arrived.
    private func finish(_ reason: ConnectionEvent.Kind) {
        if self.reason == nil { self.reason = reason }
        tcp.finish(within: .seconds(1))
    }

    func close(_ reason: ConnectionEvent.Kind) {
        if self.reason == nil { self.reason = reason }
        if case .dropped = reason, hasLongKernelQueue { return tcp.reset() }
        if session.hasGivenUp, tcp.isSilent(for: .zero) { tcp.reset() } else { tcp.close() }
    }

    /// After an ordinary close, the kernel would keep that queue for minutes, and nobody would count it.
    private var hasLongKernelQueue: Bool { tcp.isOpen && tcp.unacknowledgedBytes > 16 << 10 }

    private func closed(_ how: CloseReason) {
        flushTimer.take()?.close()
        session.carrier = nil
        session.end()
        let onClosed = onClosed
        self.onClosed = nil
        willReceive = nil
        didReceive = nil
        onOtherProtocol = nil
        onClosed?(reason ?? Self.kind(of: how))
    }

    private static func kind(of how: CloseReason) -> ConnectionEvent.Kind {
        switch how {
        case .local: .closed("closed here")
        case .endOfStream: .closed("the peer closed it")
        // Most clients that have what they want end so.
        case .failed(let error) where error.kind == .reset: .closed("\(error)")
        case .failed(let error): .dropped("\(error)")
        case .refused(let failure): .dropped(failure.reason)
        case .writeQueueFull: .dropped("the peer is not reading")
        case .loopStopped: .closed("the event loop is stopping")
        }
    }
}

/// Where a turn's frames of one connection are gathered. One serves all connections of a loop.
final class OutputBuffer {
    /// A write of this size saves system calls; a larger one would only wait longer.
    static let size = 128 << 10

    private let base = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 64)
    private var count = 0

    deinit { base.deallocate() }

    /// Gathers frames; false when there are none.
    func fill(from session: HTTP2Session) -> Bool {
        count = 0
        while Self.size - count >= Self.largestFrame, let frame = session.nextOutput() {
            precondition(frame.count <= Self.largestFrame, "nghttp2 gave a frame larger than the protocol's least limit")
            (base + count).copyMemory(from: frame.baseAddress!, byteCount: frame.count)
            count += frame.count
        }
        session.meter?.sent += count
        return count > 0
    }

    /// SETTINGS_MAX_FRAME_SIZE at its least, which is what nghttp2 uses for what it sends, and the frame's header.
    private static let largestFrame = (16 << 10) + 9

    var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base, count: count) }
}
