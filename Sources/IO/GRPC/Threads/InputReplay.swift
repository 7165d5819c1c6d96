import Admission
import Base
import DequeModule
import EventLoop

/// Gives a session the events that an I/O thread has recorded, under the same time slice as reads from a socket.
///
/// Confined to the server's loop.
final class InputReplay {
    private let session: ServerSession
    private let loop: Loop
    private let acknowledge: (_ cost: Int) -> Void
    /// Retained until `ServerSession.closeStream`.
    private var calls: [Int32: Unmanaged<ServerCall>] = [:]
    /// The call of the latest head, whose data usually comes next.
    private var newest: (stream: Int32, call: Unmanaged<ServerCall>)?
    private var backlog = Deque<InputLog>()
    /// The position in the first log.
    private var offset = 0
    private var isScheduled = false
    private var isStopped = false

    /// Enough for HTTP/2's settings and a peer's greeting.
    private static let greetingBytes = 512

    init(into session: ServerSession, on loop: Loop, acknowledge: @escaping (_ cost: Int) -> Void) {
        (self.session, self.loop, self.acknowledge) = (session, loop, acknowledge)
    }

    var isWaiting: Bool { !backlog.isEmpty }

    func add(_ log: InputLog) {
        guard !isStopped else { return }
        backlog.append(log)
        let now = loop.now
        guard !session.isPreferred, isScheduled || !loop.slice.allowsRead(at: now) else { return run(at: now) }
        let isGreeting = session.bytesReceived < Self.greetingBytes && log.cost < InputBudget.leastWindow
        schedule(in: isGreeting ? .greeting : .read, for: Flow(tenant: session.seat.flow.tenant, connection: 0))
    }

    /// Drops all further input. May be called by a handler.
    func stop() { (isStopped, backlog) = (true, []) }

    // MARK: Calls

    func call(stream id: Int32) -> ServerCall? { (newest?.stream == id ? newest?.call : calls[id])?.takeUnretainedValue() }

    func close(stream id: Int32, after progress: OutputProgress = OutputProgress()) {
        guard let call = calls.removeValue(forKey: id) else { return }
        if newest?.stream == id { newest = nil }
        if calls.isEmpty, calls.capacity > 256 { calls = [:] }
        call._withUnsafeGuaranteedRef { $0.account(progress, session) }
        session.closeStream(call.toOpaque())
    }

    /// The session is about to close them all.
    func forgetCalls() { (calls, newest) = ([:], nil) }

    private func open(stream id: Int32, _ event: StreamEvent, from reader: inout InputLog.Reader) {
        let call = session.openStream(id)
        let path = reader.readHead(into: call)
        guard let call else { return }
        newest = (id, .passRetained(call))
        calls[id] = newest?.call
        _ = session.keepsPath(path, of: call)
        session.deliver(event, to: call)
    }

    // MARK: Turns

    private func schedule(in lane: TimeSlice.Lane, for flow: Flow) {
        guard !isScheduled else { return }
        isScheduled = true
        loop.slice.add(to: lane, for: flow) { [self] in
            isScheduled = false
            if isWaiting { run(at: loop.now) }
        }
    }

    private func run(at now: Instant) {
        (session.core.now, session.seat.heardAt, session.crowding) = (now, now, loop.crowding)
        session.markDirty()
        let end = session.isPreferred && !session.compresses ? .never : now + loop.timePerRead
        while let log = backlog.first {
            offset = log.bytes.withUnsafeBytes { $0.count - replay(UnsafeRawBufferPointer(rebasing: $0[offset...]), until: end) }
            guard !isStopped, session.failure == nil else { return stop() }
            if offset == log.bytes.count {
                offset = 0
                acknowledge(backlog.removeFirst().cost)
            }
            if isWaiting, loop.now >= end { return schedule(in: .input, for: session.seat.flow) }
        }
    }

    /// Replays whole pieces, at least one. Returns how many bytes are left.
    private func replay(_ records: UnsafeRawBufferPointer, until end: Instant) -> Int {
        var reader = InputLog.Reader(rest: records)
        while case let left = reader.rest.count, left > 0 {
            switch reader.readRecord() {
            case .piece(let bytes):
                guard session.failure == nil, left == records.count || loop.now < end else { return left }
                session.bytesReceived &+= UInt64(bytes)
                session.meter?.received += Int(bytes)
                session.beginPiece(bytes: Int(bytes))
            case .event(let id, .head(let isLast)): open(stream: id, .head(isLast: isLast), from: &reader)
            case .event(let id, let event):
                let bytes = reader.readBytes()
                if let call = call(stream: id) { session.deliver(event, bytes, to: call) }
            case .closed(let id): close(stream: id)
            }
        }
        return 0
    }
}
