import Admission
import Base
import EventLoop

/// Stands in for the socket of a session whose connection is on an I/O thread. Confined to the server's loop.
final class Relay: ServerLink, SessionCarrier {
    var onClosed: ((ConnectionEvent.Kind) -> Void)?
    var onOtherProtocol: ((TCPConnection, Bytes) -> Void)?
    let input: InputReplay

    private let server: ServerSession
    private let thread: IOThread
    private let slot: Int
    private var opening: RelayOrder.Opening?
    private var handover: RelayReport.Handover?
    private var inspection = RelayReport.Inspection()
    /// The sum of the `holds` reports.
    private var held = (inbound: 0, unsent: 0)
    private var isPaused = false
    private var isClosing = false

    init(_ session: ServerSession, _ opening: RelayOrder.Opening, slot: Int, on thread: IOThread) {
        (server, self.opening, self.slot, self.thread) = (session, opening, slot, thread)
        input = InputReplay(into: session, on: thread.loop) { thread.acknowledge($0, to: slot) }
        (session.relay, session.carrier) = (self, self)
    }

    var session: HTTP2Session { server }

    func start() {
        opening?.takesOtherProtocols = onOtherProtocol != nil
        if let opening = opening.take() { send(.open(opening)) }
    }

    func send(_ order: consuming RelayOrder.Body) { thread.send(order, to: slot) }

    func take(_ report: RelayReport.Body) {
        switch report {
        case .input(let log): input.add(log)
        case .progress(let progress, let stream, let isClosed):
            if isClosed { input.close(stream: stream, after: progress) } else { input.call(stream: stream)?.account(progress, server) }
            server.markDirty()
        case .met(let party): server.meet(party)
        case .hasSettings: server.hasSettings = true
        case .holds(let inbound, let unsent): hold(inbound: inbound, unsent: unsent)
        case .wrote(let bytes): server.meter?.sent += bytes
        case .inspected(let found):
            inspection = found
            server.checkLife(at: server.core.now)
        case .closed(let kind, let handover):
            if !isClosing { self.handover = handover }
            isClosing = true
            input.stop()
            // An end takes its turn as input does: it may have many calls to cancel, or an HTTP request to serve.
            guard !server.isPreferred, !thread.loop.slice.allowsRead(at: thread.loop.now) else { return finish(kind) }
            thread.loop.slice.add(to: .greeting, for: Flow(tenant: server.seat.flow.tenant, connection: 0)) { self.finish(kind) }
        }
    }

    private func hold(inbound: Int, unsent: Int) {
        held = (held.inbound + inbound, held.unsent + unsent)
        server.hold(inbound: inbound)
        server.hold(unsent: unsent)
    }

    // MARK: Ending

    func close(_ reason: ConnectionEvent.Kind) {
        handover = nil
        guard !isClosing else { return }
        isClosing = true
        input.stop()
        send(.close(reason))
    }

    /// The I/O thread has stopped.
    func abandon() {
        handover = nil
        input.stop()
        finish(.closed("the event loop is stopping"))
    }

    private func finish(_ kind: ConnectionEvent.Kind) {
        guard let onClosed = onClosed.take() else { return }
        hold(inbound: -held.inbound, unsent: -held.unsent)
        input.forgetCalls()
        server.end()
        (server.relay, server.carrier) = (nil, nil)
        thread.forget(slot)
        onClosed(kind)
        guard let serve = onOtherProtocol.take(), let handover = handover.take(), let tcp = handover.connection.attach(to: thread.loop)
        else { return server.seat.leave() }
        tcp.seat = server.seat
        serve(tcp, handover.said)
    }

    // MARK: SessionCarrier

    func flush() {
        guard server.failure == nil else { return drop() }
        guard server.isOverworked != isPaused else { return }
        isPaused.toggle()
        send(.pause(isPaused))
    }

    func drop() { close(.dropped(server.failure ?? "unknown")) }
    func readFirst() { send(.readFirst) }
    var isReset: Bool { isClosing }

    // These are current only during `checkLife`.
    func isSilent(for interval: Interval) -> Bool { inspection.isSilent }
    var handshakeWaitedUntil: Instant? { inspection.handshakeWaitedUntil }
    var waitsForTurn: Bool { inspection.waitsForTurn || input.isWaiting }
}
