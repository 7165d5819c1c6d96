import Admission
import Base
import EventLoop
import GRPC
import NIOCore
import NIOHTTP1
import TLS

/// Serves the requests of one HTTP/1.1 connection, one at a time (RFC 9112).
final class HTTP1Connection {
    /// The state of the latest request.
    private struct Request {
        var framing = RequestParser.Framing()
        var isArriving = false
        var awaitsContinue = false
        var chunks = 0
        var bodyBytes = 0
        var sendsChunks = false
        var isLongLived = false
        var isListening = false
    }

    /// Output that the kernel has not taken.
    private struct Blockage {
        let since: Instant
        var movedAt: Instant
        var bytes = 0
        /// Unsent and unacknowledged bytes at the last tick.
        var waiting = 0
    }

    private let tcp: TCPConnection
    private let seat: Seat
    private let server: HTTPServer
    private let role: ListenerRole
    /// Nil once the connection is closing.
    private var parser: RequestParser? = RequestParser()
    private var parserBytes = 0
    /// Known after the TLS handshake.
    private var client: HTTPClient?
    private var call: HTTPCall?
    private var request = Request()
    private var blockage: Blockage?
    /// When the latest request began, or its response ended.
    private var since: Instant
    /// `advance` is running or scheduled.
    private var isAdvancing = false
    private(set) var hasInputEnded = false

    init(_ tcp: TCPConnection, _ seat: Seat, as role: ListenerRole, of server: HTTPServer) {
        self.role = role
        (self.tcp, self.seat, self.server, since) = (tcp, seat, server, server.loop.turnTime)
        seat.occupant = self
        tcp.limitSendBuffer(to: HTTPLimits.sendBufferBytes)
        // A watcher is never evicted, so one whose host has vanished must be found. Firewalls often forget a connection after 60 s.
        tcp.probe(afterSilence: .seconds(30))
        tcp.onRead = { self.receive($0) }
        tcp.onEnd = inputEnded
        tcp.onDrain = drained
        tcp.onClose = closed
        tcp.resumeReading()
    }

    private var now: Instant { server.loop.turnTime }
    var isSending: Bool { blockage != nil }
    private var isStalled: Bool { !request.isLongLived && blockage.map { now - $0.since >= .seconds(1) } == true }

    // MARK: Input

    func receive(_ bytes: RawSpan) {
        if client == nil {
            // Under a flood, most clients are gone before their turn comes.
            guard !tcp.isReset else { return tcp.close() }
            let party = RemoteParty(tcp, at: role)
            seat.isStranger = party.access == .stranger
            client = HTTPClient(
                flow: seat.flow, address: address, certificate: party.certificate, isStranger: seat.isStranger,
                showsCertificate: party.showsCertificate, isSecure: party.isSecure, isHTTP2: false, role: role)
        }
        seat.heardAt = now
        parser?.append(bytes)
        if isAdvancing { throttle() } else { advance() }
    }

    private var address: String { tcp.peerAddress?.description ?? "local" }
    private var isBetweenRequests: Bool { call == nil && blockage == nil && !request.isArriving }

    /// Reads on to the end of one request.
    private func advance() {
        isAdvancing = true
        var mayBegin = isBetweenRequests && !request.framing.isLast
        while tcp.isOpen, mayBegin || request.isArriving, let part = parser?.next() {
            mayBegin = false
            switch part {
            case .head(let head, let framing): begin(head, framing)
            case .body(let piece): piece.withUnsafeReadableBytes(take)
            case .end:
                (request.isArriving, request.awaitsContinue) = (false, false)
                call?.endBody()
            case .malformed(let status): refuse(status, status == 431 ? "the request headers are too long\n" : "malformed HTTP request\n")
            }
        }
        isAdvancing = false
        if hasInputEnded, request.isArriving { refuse(400, "the request body is truncated\n") }
        throttle()
        proceed()
    }

    private func begin(_ head: HTTPHead, _ framing: RequestParser.Framing) {
        guard let client else { return }
        let awaitsContinue = framing.takesChunks && head["expect"]?.asciiLowercased == "100-continue"
        (request, since) = (Request(framing: framing, isArriving: true, awaitsContinue: awaitsContinue), now)
        let call = HTTPCall(head, from: client, over: self, of: server)
        self.call = call
        server.dispatch(call)
    }

    private func take(_ piece: UnsafeRawBufferPointer) {
        request.awaitsContinue = false
        request.chunks += 1
        request.bodyBytes += piece.count
        if request.chunks > HTTPLimits.chunkCount, request.bodyBytes < request.chunks * HTTPLimits.chunkBytes {
            refuse(400, "the body's chunks are too small: send larger ones\n")
        } else if request.bodyBytes > server.limits.bodyBytes + HTTPLimits.discardedBytes {
            refuse(413, "the body is over \(server.limits.bodyBytes) bytes\n")
        } else {
            call?.take(piece)
        }
    }

    private var hasFullBacklog: Bool { parser?.backlogBytes ?? 0 >= HTTPLimits.backlogBytes }

    /// Reading goes on during a response, so that a close is noticed.
    private func throttle() {
        if hasFullBacklog { tcp.pauseReading() } else { tcp.resumeReading() }
        let held = parser?.heldBytes ?? 0
        if held != parserBytes { seat.hold(inbound: held - exchange(&parserBytes, with: held), at: now) }
    }

    /// After a response, closes or schedules the next pipelined request. That one takes turns with other clients.
    private func proceed() {
        guard isBetweenRequests, !isAdvancing else { return }
        let hasInput = parser?.hasInput == true
        if request.framing.isLast || hasInputEnded && !hasInput {
            stopParsing()
            tcp.finish()
        } else if hasInput {
            isAdvancing = true
            server.loop.slice.add(to: .input, for: seat.flow, advance)
        }
    }

    private func inputEnded() {
        hasInputEnded = true
        if call?.isCancelledByHalfClose == true { call?.abort() } else if !isAdvancing { advance() }
    }

    // MARK: Ending

    private func stopParsing() {
        (parser, request.isArriving, request.framing.isLast) = (nil, false, true)
        throttle()
    }

    /// Responds in the handler's place, unless the handler has responded, and closes.
    private func refuse(_ status: Int, _ text: String) {
        let isAnswered = request.isArriving
        stopParsing()
        if let call { return call.refuse(status, text) }
        if !isAnswered { sendHead(status, HTTPServer.plainText, length: text.utf8.count, hasBody: true, first: Bytes(utf8: text)) }
        proceed()
    }

    /// Closes after the current response.
    func depart() {
        request.framing.isLast = true
        proceed()
    }

    private func closed(_ reason: CloseReason) {
        if case .refused(let failure) = reason { server.note(.dropped(failure.reason), of: address) }
        parser = nil
        unblock()
        call.take()?.cancel()
        server.connections[ObjectIdentifier(self)] = nil
    }

    /// Enforces the timeouts.
    func tick() {
        let limits = server.limits
        if var blockage {
            // The kernel takes more only when a third of its buffer is free. A slow reader needs longer than that.
            let waiting = tcp.queuedBytes + tcp.unacknowledgedBytes
            if waiting != blockage.waiting {
                blockage.waiting = waiting
                blockage.movedAt = now
                seat.readAt = now
            }
            self.blockage = blockage
            if !request.isLongLived, now - blockage.movedAt >= limits.stallTimeout { return abort() }
        }
        if request.isArriving {
            if now - since >= limits.bodyTimeout { refuse(408, limits.lateBody) }
        } else if isBetweenRequests {
            if now - since >= (client == nil && tcp.filter != nil ? limits.handshakeTimeout : limits.idleTimeout) { depart() }
        } else if hasFullBacklog, call?.isCancelledByHalfClose == true, now - since >= limits.stallTimeout {
            // The connection is not being read, so its close would never be noticed.
            abort()
        }
    }

    // MARK: Output

    private func write(_ bytes: Bytes) {
        guard !tcp.write(bytes), tcp.isOpen else { return }
        if blockage == nil { blockage = Blockage(since: now, movedAt: now) }
        blockage?.bytes += bytes.count
        server.unsentBytes += bytes.count
        seat.hold(outbound: bytes.count, at: now)
    }

    private func unblock() {
        guard let bytes = blockage.take()?.bytes else { return }
        server.unsentBytes -= bytes
        seat.hold(outbound: -bytes, at: now)
    }

    private func drained() {
        guard blockage != nil else { return }
        unblock()
        if isBetweenRequests { since = now }
        call?.onWritable?()
        proceed()
    }

    private func frame(_ piece: Bytes, into output: inout ByteWriter) {
        guard request.sendsChunks, !piece.isEmpty else { return output.write(piece) }
        output.write(utf8: String(piece.count, radix: 16) + "\r\n")
        output.write(piece)
        output.write(utf8: "\r\n")
    }
}

extension HTTP1Connection: HTTPTransport {
    var isWritable: Bool { blockage == nil && tcp.isOpen }
    var awaitsContinue: Bool { request.awaitsContinue }

    var servesClients: Bool {
        if seat.servesClients(at: now) { return true }
        request.framing.isLast = true
        return false
    }

    func sendContinue() {
        request.awaitsContinue = false
        write("HTTP/1.1 100 Continue\r\n\r\n")
    }

    func sendHead(_ status: Int, _ fields: HTTPFields, length: Int?, hasBody: Bool, first: Bytes) {
        // A body that was never asked for may or may not follow, so the next request could not be found.
        if request.awaitsContinue { stopParsing() }
        if server.isStopping { request.framing.isLast = true }
        request.sendsChunks = hasBody && length == nil && request.framing.takesChunks
        var output = ByteWriter(capacity: 320 + first.count)
        output.write(utf8: "HTTP/1.1 \(status) \(HTTPResponseStatus(statusCode: status).reasonPhrase)\r\n")
        for (name, value) in fields { output.write(field: name, value) }
        if let length { output.write(field: "Content-Length", String(length)) }
        if request.sendsChunks { output.write(field: "Transfer-Encoding", "chunked") }
        if request.framing.isLast { output.write(field: "Connection", "close") }
        output.write(utf8: "\r\n")
        frame(first, into: &output)
        write(output.finish())
    }

    func send(_ piece: Bytes) {
        var output = ByteWriter(capacity: piece.count + 16)
        frame(piece, into: &output)
        write(output.finish())
    }

    func finish() {
        if request.sendsChunks { write("0\r\n\r\n") }
        (call, request.isLongLived) = (nil, false)
        if !request.isArriving { since = now }
        proceed()
    }

    func abort() { tcp.reset() }
    func countAsIdle() { request.isListening = true }
    var unreadBytes: (unsent: Int, held: Int) { (seat.outboundBytes - (blockage?.bytes ?? 0) + tcp.queuedBytes, seat.outboundBytes) }

    func vouch() { seat.isStranger = false }

    func countAsLongLived() { request.isLongLived = true }

    func hold(inbound: Int, outbound: Int) {
        if inbound != 0 { seat.hold(inbound: inbound, at: now) }
        if outbound != 0 { seat.hold(outbound: outbound, at: now) }
    }
}

extension HTTP1Connection: Occupant {
    var activity: Seat.Activity { isBetweenRequests || request.isArriving || isStalled ? .idle : request.isListening ? .listening : .busy }

    func evict(because reason: String, isUrgent: Bool) {
        server.note(.dropped(reason), of: address)
        if isBetweenRequests { tcp.close() } else { abort() }
    }
}

extension ByteWriter {
    fileprivate mutating func write(field name: String, _ value: String) {
        write(utf8: name)
        write(utf8: ": ")
        write(utf8: value)
        write(utf8: "\r\n")
    }
}
