import Base
import EventLoop
import TLS

/// A stream on an I/O thread.
final class RelayedStream: ServerStream, ListedCall {
    unowned(unsafe) var next: RelayedStream?
    unowned(unsafe) var previous: RelayedStream?
    /// Among the request's fields, until the head is recorded.
    fileprivate var path: UnsafeRawBufferPointer?
    fileprivate var mayBeCompressed = false
    /// Not reported yet.
    fileprivate var progress: OutputProgress?
}

/// A connection on an I/O thread. It records its streams' events for the server's loop, and applies the steps that come back.
final class RelayedSession: ServerFraming {
    private let io: IOLoop
    private let slot: Int
    private let role: ListenerRole
    /// Nil once the connection is closed or handed over.
    private unowned(unsafe) var link: SessionLink?
    private var streams = CallList<RelayedStream>()

    // What the next report will tell.
    private var input = InputLog()
    private var progressed: [RelayedStream] = []
    private var held = (inbound: 0, unsent: 0)
    private var hasReportedSettings = false

    /// The cost of input that the server's loop has not handled, and the part of it that is still in `input`.
    private var unacknowledged = 0
    private var countedCost = 0
    private var isPeer = false
    private var isPaused = false

    init(_ opening: RelayOrder.Opening, slot: Int, on io: IOLoop) {
        (self.io, self.slot, role) = (io, slot, opening.role)
        super.init(io.setup, peer: opening.peer, flushList: io.flushList)
        guard let tcp = opening.connection?.attach(to: io.loop) else {
            end()
            io.report(.closed(.refused("too many open files"), nil), from: slot)
            return
        }
        startFraming()
        if let credentials = opening.credentials { tcp.use(TLSFilter.server(credentials, takesPlain: opening.takesPlain, on: io.loop)) }
        start(SessionLink(tcp: tcp, session: self, buffer: io.buffer, isAccepted: true), handsOver: opening.takesOtherProtocols)
    }

    private func start(_ link: SessionLink, handsOver: Bool) {
        self.link = link
        link.didReceive = { [unowned(unsafe) self] in
            guard isPeer else { return }
            report()
            io.postReports()
        }
        link.onClosed = { [self, tcp = link.tcp] kind in
            self.link = nil
            if !tcp.isOpen { io.report(.closed(kind, nil), from: slot) }
        }
        if handsOver { link.onOtherProtocol = handOver }
        link.start()
    }

    private func handOver(_ tcp: TCPConnection, _ said: Bytes) {
        spend(said.count)
        tcp.detach { [io, slot] in io.report(.closed(.handedOver, $0.map { RelayReport.Handover(connection: $0, said: said) }), from: slot)
        }
    }

    override func end() {
        report()
        super.end()
        while let stream = streams.first { closeStream(Unmanaged.passUnretained(stream).toOpaque()) }
    }

    // MARK: Orders

    func obey(_ order: RelayOrder.Body) {
        switch order {
        case .stream(let id, let step):
            guard isOpen, let stream = stream(id) else { return }
            let before = stream.outgoing.bufferedBytes
            stream.apply(step, self)
            outboundBytes += max(0, stream.outgoing.bufferedBytes - before)
        case .connection(let step): apply(step)
        case .acknowledge(let cost): spend(-cost)
        case .pause(let isPaused): self.isPaused = isPaused
        case .readFirst:
            if !isPeer { io.spend(-unacknowledged) }
            isPeer = true
            link?.readFirst()
        case .meter: meter = meter ?? ByteMeter()
        case .inspect(let silence): inspect(silence: silence)
        case .close(let reason): link?.close(reason)
        case .forget: spend(-unacknowledged)
        case .open: break
        }
        markDirty()
    }

    private func inspect(silence: Interval) {
        guard let link else { return }
        report()
        let found = RelayReport.Inspection(
            handshakeWaitedUntil: link.handshakeWaitedUntil, waitsForTurn: link.waitsForTurn || isFull,
            isSilent: link.isSilent(for: silence))
        io.report(.inspected(found), from: slot)
    }

    // MARK: Back-pressure

    override var isFull: Bool { unacknowledged >= (isPeer ? InputBudget.peerWindow : io.budget.window) }
    override var isOverworked: Bool { isPaused || isFull }

    private func spend(_ cost: Int) {
        unacknowledged += cost
        if !isPeer { io.spend(cost) }
    }

    private func countInput() {
        spend(input.cost - countedCost)
        countedCost = input.cost
    }

    // MARK: Events

    override var openCalls: Int { streams.count }

    override func meet(_ connection: TCPConnection) { io.report(.met(RemoteParty(connection, at: role)), from: slot) }

    override func receive(_ bytes: UnsafeRawBufferPointer) -> Bool {
        defer { countInput() }
        return super.receive(bytes)
    }

    override func beginPiece(bytes: Int) { input.append(.piece(bytes: Int32(bytes))) }

    override func openStream(_ id: Int32) -> ServerStream? {
        let stream = RelayedStream()
        (stream.streamID, stream.request.listLimit) = (id, setup.maxHeaderListBytes)
        streams.add(stream)
        return stream
    }

    override func keepsPath(_ path: UnsafeRawBufferPointer, of stream: ServerStream) -> Bool {
        let stream = unsafeDowncast(stream, to: RelayedStream.self)
        stream.path = stream.path ?? path
        return true
    }

    override func deliver(_ event: StreamEvent, _ bytes: UnsafeRawBufferPointer, to stream: ServerStream) {
        let stream = unsafeDowncast(stream, to: RelayedStream.self)
        input.append(.event(stream: stream.streamID, event))
        switch event {
        case .head(let isLast):
            (stream.isHalfClosed, stream.mayBeCompressed) = (isLast, !stream.request.encoding.isEmpty)
            input.append(headOf: stream, path: stream.path.take())
            return stream.request.removeAll()
        case .data:
            if stream.mayBeCompressed { unpackedAt = bytesReceived }
            // The call decides when the stream's own window opens.
            consume(bytes.count, stream: stream.streamID, isHeldBack: true)
        case .ended: stream.isHalfClosed = true
        case .malformed, .windowShut: break
        }
        input.append(bytes)
    }

    override func note(_ more: OutputProgress, of stream: ServerStream) {
        let stream = unsafeDowncast(stream, to: RelayedStream.self)
        guard more.sent + more.dropped > 0 else { return }
        outboundBytes -= more.sent + more.dropped
        if stream.progress == nil { progressed.append(stream) }
        let before = stream.progress ?? OutputProgress()
        stream.progress = OutputProgress(sent: before.sent + more.sent, dropped: before.dropped + more.dropped, sentPart: more.sentPart)
    }

    override func closeStream(_ data: UnsafeMutableRawPointer) {
        let stream = Unmanaged<RelayedStream>.fromOpaque(data).takeRetainedValue()
        streams.remove(stream)
        if reading === stream { reading = nil }
        stream.request.removeAll()
        outboundBytes -= stream.outgoing.removeAll()
        guard isOpen else { return }
        // Only the end of an answered call may overtake its input.
        guard stream.outgoing.isEnded else { return input.append(.closed(stream: stream.streamID)) }
        io.report(.progress(stream.progress.take() ?? OutputProgress(), stream: stream.streamID, isClosed: true), from: slot)
    }

    override func hold(inbound more: Int) { held.inbound += more }
    override func hold(unsent more: Int) { held.unsent += more }

    // MARK: Reports

    override func flushed() { report() }

    private func report() {
        guard isOpen else { return }
        if hasSettings, !exchange(&hasReportedSettings, with: true) { io.report(.hasSettings, from: slot) }
        for stream in progressed {
            if let progress = stream.progress.take() {
                io.report(progress, ofOpenStream: stream.streamID, from: slot)
            }
        }
        progressed.removeAll(keepingCapacity: progressed.count <= 64)
        if held != (0, 0) { io.report(.holds(inbound: held.inbound, unsent: held.unsent), from: slot) }
        held = (0, 0)
        if let meter, meter.sent > 0 { io.report(.wrote(exchange(&meter.sent, with: 0)), from: slot) }
        guard input.cost > 0 else { return }
        countInput()
        countedCost = 0
        io.report(.input(exchange(&input, with: InputLog())), from: slot)
    }
}
