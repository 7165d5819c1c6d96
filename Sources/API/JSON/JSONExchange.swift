import Base
import EventLoop
import GRPC
import HTTP
import Keyspace
import Server
import Wire

/// The HTTP side of a call. It enforces the deadline, and words errors as its route does.
///
/// It closes when its handler has nothing more to say; the response may take longer to leave.
final class JSONExchange: Exchange {
    let http: HTTPCall
    let asked: Asked
    let writer: ResponseWriter
    var style = Route.Style.native
    /// The CORS fields of the response.
    var permission: HTTPFields?
    /// Another web site asks, so the browser's cookie and certificate name no user.
    var isFromForeignPage = false
    /// Runs once, when the status is decided, with about the bytes of the response.
    var onStatus: ((Reply, _ bytes: Int) -> Void)?
    var bodyBytes = 0
    /// Runs once, when the handler is done, with about the bytes of the response.
    var onEnd: ((StatusCode, _ bytes: Int) -> Void)?
    private var response: (code: StatusCode, bytes: Int) = (.cancelled, 0)
    /// Set to false to stop a listing whose page is full.
    var takesMore = true

    var onCancel: (() -> Void)? { didSet { if isClosed { onCancel = nil } } }
    var onMessage: ((RawSpan) -> Void)? { didSet { if isClosed { onMessage = nil } } }
    var onHalfClose: (() -> Void)? { didSet { if isClosed { onHalfClose = nil } } }
    private(set) var isClosed = false
    private var expiry: (timer: Timer, patience: Interval)?
    /// Bytes of the current protobuf message that the handler has yet to send.
    private var missingBytes = 0
    private var decodedBytes = 0

    /// Over plain HTTP a browser does not say which page asks. The last two hide from another page whether a key exists.
    private static let securityFields: HTTPFields = [
        ("X-Content-Type-Options", "nosniff"), ("Cross-Origin-Resource-Policy", "same-origin"), ("X-Frame-Options", "DENY"),
    ]
    private static let resultLine: (start: Bytes, end: Bytes) = ("{\"result\":", "}\n")

    init(_ http: HTTPCall, on loop: Loop) {
        (self.http, asked, writer) = (http, Asked(http.head), ResponseWriter(http, on: loop))
        http.onCancel = close
        http.onShutdown = { self.giveUp(.stopsInDoubt, etcd: EtcdStatus.stopped) }
    }

    /// Fails the request unless its response begins within `patience`.
    func expire(after patience: Interval, on loop: Loop) {
        let timer = Timer(loop) { self.giveUp(.noAnswerInTime, etcd: EtcdStatus.timedOut) }
        timer.start(after: patience)
        expiry = (timer, patience)
    }

    /// The deadline is for the store's answer: decoding and encoding do not count. Returns the patience of a deadline that was running.
    @discardableResult
    func cancelDeadline() -> Interval? {
        expiry?.timer.close()
        return expiry.take()?.patience
    }

    private func giveUp(_ failure: Failure, etcd: Status) { fail(style.isEtcd ? etcd : Status(failure), trailers: Metadata()) }

    private func close() {
        let onCancel = onCancel
        (isClosed, self.onCancel, onMessage, onHalfClose, writer.onWritable) = (true, nil, nil, nil, nil)
        cancelDeadline()
        onStatus.take()?(.clientHasGone, 0)
        onEnd.take()?(response.code, response.bytes)
        onCancel?()
    }

    // MARK: Responses

    /// Starts a response whose body follows through `writer`.
    func begin(_ reply: Reply, length: Int? = nil, size: Int = 0) {
        guard !isClosed, !writer.hasBegun else { return }
        cancelDeadline()
        onStatus.take()?(reply, length ?? size)
        response = (reply.code, length ?? 0)
        writer.begin(reply.status, reply.fields + Self.securityFields + (permission ?? []), length: length)
    }

    func respond(_ reply: Reply) {
        guard !isClosed else { return }
        begin(reply, length: reply.body.count)
        writer.append(reply.body)
        end()
    }

    /// Starts server-sent events (HTML standard, section 9.2). For HEAD that is the whole response.
    func beginEvents() {
        begin(.eventStream)
        guard http.wantsBody else { return end() }
        // A browser whose stream ended asks again after so many milliseconds.
        send(text: "retry: 500\n\n")
        http.cancelOnHalfClose()
    }

    func send(text: Bytes) {
        guard !isClosed else { return }
        writer.append(text)
        writer.flush()
    }

    func end() {
        guard !isClosed else { return }
        close()
        writer.finish()
    }

    /// Refuses a request in the words of its API, before it reaches a handler.
    func refuse(_ failure: Failure) { respond(style.isEtcd ? .etcdError(Status(etcd: failure)) : .refusal(failure)) }

    func fail(_ status: Status, trailers: Metadata) { finish(status, trailers: trailers) }

    func finish(_ status: Status, trailers: Metadata) {
        guard !isClosed else { return }
        guard writer.hasBegun else { return respond(Reply(status, trailers, in: style)) }
        if style.isEtcd, !status.isOK, missingBytes == 0 { writer.append(Bytes(utf8: Reply.etcdStreamError(status).text + "\n")) }
        end()
    }

    // MARK: etcd's messages

    private var isStream: Bool { if case .etcd(let method) = style { method.answersInStream } else { false } }

    func beginMessage(length: Int) {
        guard !isClosed, case .etcd(let method) = style else { return }
        if !writer.hasBegun { begin(isStream ? .jsonStream : .jsonHead, size: length) }
        if isStream { writer.append(Self.resultLine.start) }
        writer.append(.message(method.answer, length: length), holding: 0)
        missingBytes = length
        response.bytes += length
    }

    private func append(_ part: ResponseWriter.Part, length: Int, holding bytes: Int) {
        guard !isClosed else { return }
        writer.append(part, holding: bytes)
        missingBytes -= length
        if missingBytes == 0, isStream { writer.append(Self.resultLine.end) }
    }

    func send(part: Bytes) {
        guard !part.isEmpty else { return }
        append(.fields(part), length: part.count, holding: part.count)
        writer.flush()
    }

    func send(_ message: Bytes) {
        beginMessage(length: message.count)
        append(.fields(message), length: message.count, holding: message.count)
        writer.flush()
    }

    func reply(_ message: Bytes, trailers: Metadata) { reply(.fields(message), length: message.count, holding: message.count) }

    func reply(_ message: any MessageSource, holding bytes: Int) {
        reply(.source(message), length: message.count, holding: bytes + min(message.count, GatewayLimits.loopBytes))
    }

    private func reply(_ part: ResponseWriter.Part, length: Int, holding bytes: Int) {
        beginMessage(length: length)
        append(part, length: length, holding: bytes)
        end()
    }

    // MARK: Flow control

    var isWritable: Bool { !isClosed && takesMore && writer.isWritable }

    var onWritable: (() -> Void)? {
        get { writer.onWritable }
        set { if !isClosed { writer.onWritable = newValue } }
    }

    var unreadBytes: (unsent: Int, held: Int) { http.unreadBytes }
    var hasRoom: Bool { http.hasRoom }
    func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool {
        hasRoom || bytes() <= (isStream ? GatewayLimits.inlineBytes : GatewayLimits.loopBytes)
    }
    func whenRoom(_ work: @escaping () -> Void) { http.whenRoom { if !self.isClosed { work() } } }

    // The whole body has arrived and is counted before a handler runs, and the client has no deadline of its own.
    func holdInput() {}
    func resumeInput() {}
    func countRequest() {}
    func expireLate(with status: Status) {}

    func noteDecodedRequest(bytes: Int) { http.countRequest(bytes - exchange(&decodedBytes, with: bytes)) }
    func countUnsent(_ bytes: Int) -> Bool { http.countUnsent(bytes) }
    func countAsIdle() { http.countAsIdle() }
    func countAsLongLived() { http.countAsLongLived() }

    var peerAddress: String { http.client.address }

    /// As grpc-gateway maps headers to metadata.
    func metadata(_ name: String) -> String? { name == "hasleader" ? asked.head["grpc-metadata-hasleader"] : nil }
}
