import Admission
import Base
import DequeModule
import EventLoop
import GRPC
import HTTP
import Wire

/// Encodes one response's body as fast as its client reads. A body that fits one piece gets a `Content-Length`.
final class ResponseWriter {
    enum Part {
        case text(Bytes)
        case value(JSONStream)
        /// Starts a protobuf message, whose bytes follow as `fields` or `source`.
        case message(Schema.MessageType, length: Int)
        case fields(Bytes)
        case source(any MessageSource)
    }

    private static let pieceBytes = 64 << 10
    /// The memory of a queued part beside its content.
    private static let partBytes = 64

    /// There is room again after `isWritable` was false.
    var onWritable: (() -> Void)?

    private let http: HTTPCall
    private let loop: Loop
    private var head: (status: Int, fields: HTTPFields, length: Int?)?
    private var parts = Deque<(part: Part, held: Int)>()
    private var transcoder: JSONTranscoder?
    private var heldBytes = 0
    private var isEnding = false
    private var isScheduled = false
    private(set) var hasBegun = false

    init(_ http: HTTPCall, on loop: Loop) { (self.http, self.loop) = (http, loop) }

    var isWritable: Bool { heldBytes < Self.pieceBytes }

    func begin(_ status: Int, _ fields: HTTPFields, length: Int? = nil) { (head, hasBegun) = ((status, fields, length), true) }

    /// `bytes`: the memory that the part keeps until it is written.
    func append(_ part: Part, holding bytes: Int) {
        parts.append((part, bytes + Self.partBytes))
        hold(bytes + Self.partBytes)
    }

    func append(_ text: Bytes) { append(.text(text), holding: text.count) }

    /// Has the appended parts sent in this client's turn. A change with thousands of watchers is thus spread over many turns of the loop.
    func flush() {
        guard !isScheduled, !http.isClosed else { return }
        isScheduled = true
        guard !http.isWritable else { return loop.postpone(for: http.client.flow, step) }
        http.onWritable = { [self] in
            (http.onWritable, isScheduled) = (nil, false)
            flush()
        }
    }

    func finish() {
        (isEnding, onWritable) = (true, nil)
        if !isScheduled, heldBytes <= GatewayLimits.inlineBytes { step() } else { flush() }
    }

    private func hold(_ bytes: Int) {
        heldBytes += bytes
        http.countUnsent(bytes)
    }

    private func step() {
        isScheduled = false
        guard !http.isClosed else { return }
        let wasWritable = isWritable
        guard let piece = try? nextPiece() else { return http.abort() }
        let isLast = isEnding && parts.isEmpty
        // A handler that fails in the middle of a message leaves it incomplete.
        if isLast, transcoder != nil { return http.abort() }
        if let (status, fields, length) = head.take() {
            http.respond(status, fields, length: length ?? (isLast && http.wantsBody ? piece.count : nil), first: piece)
        } else {
            http.send(piece)
        }
        if isLast || isEnding && !http.wantsBody { return http.finish() }
        if !parts.isEmpty { flush() }
        if !wasWritable, isWritable { onWritable?() }
    }

    private func nextPiece() throws(ByteReader.Failure) -> Bytes {
        var text = ByteWriter(capacity: min(2 * heldBytes, Self.pieceBytes))
        while text.count < Self.pieceBytes, let (part, held) = parts.popFirst() {
            if let rest = try write(part, to: &text) { parts.prepend((rest, held)) } else { hold(-held) }
        }
        return text.finish()
    }

    /// Returns what is left of the part.
    private func write(_ part: Part, to text: inout ByteWriter) throws(ByteReader.Failure) -> Part? {
        let room = Self.pieceBytes - text.count
        switch part {
        case .text(let bytes):
            text.write(bytes[0..<min(room, bytes.count)])
            return room < bytes.count ? .text(bytes[room..<bytes.count]) : nil
        case .value(var stream):
            text.write(stream.next(upTo: room))
            return stream.isFinished ? nil : .value(stream)
        case .message(let type, let length):
            transcoder = JSONTranscoder(type, length: length)
            return nil
        case .fields(let bytes):
            try transcode(bytes, to: &text)
            return transcoder?.needsInput == false ? part : nil
        case .source(var source):
            try transcode(source.next(), to: &text)
            return transcoder == nil ? nil : .source(source)
        }
    }

    private func transcode(_ input: @autoclosure () -> Bytes, to text: inout ByteWriter) throws(ByteReader.Failure) {
        if transcoder?.needsInput == true { transcoder?.feed(input()) }
        try transcoder?.write(to: &text, upTo: Self.pieceBytes)
        if transcoder?.isFinished == true { transcoder = nil }
    }
}
