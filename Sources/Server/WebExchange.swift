import Base
import EventLoop
import GRPC

/// A request that came over HTTP/2, on its way to the gateway, which speaks HTTP/1.1, and its answer on the way back. Neither side is read
/// from while the other takes nothing.
///
/// Confined to the member's loop.
final class WebExchange {
    private let call: ServerCall
    /// Our end of the local socket.
    private let inner: TCPConnection
    /// The gateway's end. Whoever gets it closes it.
    let socket: Int32
    var onEnd: (() -> Void)?

    private let isHead: Bool
    /// The body goes in chunks where its length was not told.
    private let isChunked: Bool
    private var answer = WebAnswer()
    /// Memory of the body's pieces that wait for the gateway.
    private var heldBytes = 0
    /// What a waiting piece takes beside its bytes, with its chunk's frame.
    private static let bytesPerPiece = 256

    /// Nil when the system has no descriptors left.
    init?(_ call: ServerCall, _ request: WebRequest, on loop: Loop) {
        guard let (inner, socket) = TCPConnection.toSocket(on: loop) else { return nil }
        (self.call, self.inner, self.socket) = (call, inner, socket)
        isHead = request.method == "HEAD"
        isChunked = !request.fields.contains { $0.name == "content-length" } && !["GET", "HEAD", "OPTIONS"].contains(request.method)
        connect()
        inner.write(head(of: request))
        inner.resumeReading()
    }

    /// HTTP/2 has let through no line breaks (RFC 9113, 8.2.1). The gateway is not asked to close: after an early answer the rest of
    /// the body would break the socket before that answer is read.
    private func head(of request: WebRequest) -> Bytes {
        var head = ByteWriter()
        for part in [request.method, " ", request.path, " HTTP/1.1\r\nhost: ", request.authority, "\r\n"] { head.write(part) }
        // What HTTP/2 says about the connection is for HTTP/2 (8.2.2).
        for (name, value) in request.fields where !["host", "te", "expect", "connection", "transfer-encoding"].contains(name) {
            for part in [name, ": ", value, "\r\n"] { head.write(part) }
        }
        head.write(utf8: isChunked ? "transfer-encoding: chunked\r\n\r\n" : "\r\n")
        return head.finish()
    }

    // The handlers hold this object, until both sides are done.
    private func connect() {
        call.onMessage = { [self] piece in
            if isChunked { inner.write(Bytes(utf8: String(piece.byteCount, radix: 16) + "\r\n")) }
            var isTaken = inner.write(piece)
            if isChunked { isTaken = inner.write(Bytes(utf8: "\r\n")) }
            guard !isTaken else { return }
            call.holdInput()
            // The stream's window may still bring a million frames of one byte.
            heldBytes += piece.byteCount + Self.bytesPerPiece
            call.countUnsent(piece.byteCount + Self.bytesPerPiece)
        }
        call.onHalfClose = { [self] in if isChunked { inner.write(Bytes(utf8: "0\r\n\r\n")) } }
        call.onCancel = { [self] in inner.close() }
        call.onWritable = { [self] in inner.resumeReading() }
        inner.onDrain = { [self] in
            if !call.isClosed { call.countUnsent(-heldBytes) }
            heldBytes = 0
            call.resumeInput()
        }
        inner.onRead = { [self] in take($0) }
        inner.onClose = { [self] _ in ended() }
    }

    private func take(_ bytes: RawSpan) {
        let isWhole = answer.take(
            bytes, toHead: isHead, head: { call.respond(status: $0, $1) }, body: { call.send($0) })
        if isWhole { inner.close() } else if !call.isWritable { inner.pauseReading() }
    }

    private func ended() {
        if !answer.hasBegun {
            call.respond(status: 502, [])
            call.finish()
        } else if answer.isWhole {
            call.finish()
        } else {
            // Half an answer must not look like a whole one.
            call.reset()
        }
        onEnd?()
        onEnd = nil
    }
}

/// Reads the gateway's answer: HTTP/1.1 as NIO writes it (RFC 9112, 6 and 7.1).
private struct WebAnswer {
    private enum State {
        case head
        case body(left: Int)
        case chunkSize
        case chunk(left: Int)
        case untilClosed
        case whole
    }
    private var state = State.head
    private var rest = Bytes()
    private(set) var hasBegun = false

    var isWhole: Bool {
        switch state {
        case .whole, .untilClosed: true
        case .head, .body, .chunkSize, .chunk: false
        }
    }

    /// True when the answer is whole.
    mutating func take(
        _ bytes: RawSpan, toHead: Bool, head: (Int, [(name: String, value: String)]) -> Void, body: (Bytes) -> Void
    ) -> Bool {
        rest = rest.appending(bytes.byteCount) { room in bytes.withUnsafeBytes { room.copyMemory(from: $0) } }
        while true {
            switch state {
            case .head:
                guard let end = rest.end(of: "\r\n\r\n") else { return false }
                let lines = String(decoding: rest[0..<end].array, as: UTF8.self).split(separator: "\r\n")
                rest = rest[end..<rest.count]
                read(lines, toHead, head)
            case .body(let left), .chunk(let left):
                let count = min(left, rest.count)
                if count > 0 { body(rest[0..<count]) }
                rest = rest[count..<rest.count]
                if case .body = state { state = count == left ? .whole : .body(left: left - count) }
                if case .chunk = state { state = .chunk(left: left - count) }
                guard count == left else { return false }
                if case .chunk = state { state = .chunkSize }
            case .chunkSize:
                // Behind each chunk stands a line end, before the next one's size.
                if rest.hasPrefix("\r\n") { rest = rest[2..<rest.count] }
                guard let end = rest.end(of: "\r\n") else { return false }
                let size = Int(String(decoding: rest[0..<end - 2].array, as: UTF8.self), radix: 16) ?? 0
                rest = rest[end..<rest.count]
                state = size > 0 ? .chunk(left: size) : .whole
            case .untilClosed:
                if !rest.isEmpty { body(rest) }
                rest = Bytes()
                return false
            case .whole: return true
            }
        }
    }

    private mutating func read(
        _ lines: [Substring], _ toHead: Bool, _ head: (Int, [(name: String, value: String)]) -> Void
    ) {
        let status = lines.first?.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 502
        // 100 Continue: the answer itself follows.
        guard status >= 200 else { return }
        hasBegun = true
        state = .untilClosed
        var fields: [(name: String, value: String)] = []
        for line in lines.dropFirst() {
            guard let colon = line.firstIndex(of: ":") else { continue }
            let name = line[..<colon].lowercased()
            let value = String(line[line.index(after: colon)...].drop { $0 == " " })
            switch name {
            case "connection", "keep-alive": continue
            case "transfer-encoding":
                state = .chunkSize
                continue
            case "content-length": state = .body(left: Int(value) ?? 0)
            default: break
            }
            fields.append((name, value))
        }
        if toHead || status == 204 || status == 304 { state = .whole }
        head(status, fields)
    }
}

extension Bytes {
    /// Where the first occurrence of a text ends.
    fileprivate func end(of text: Bytes) -> Int? {
        (0...max(0, count - text.count)).first { self[$0..<count].hasPrefix(text) }.map { $0 + text.count }
    }
}
