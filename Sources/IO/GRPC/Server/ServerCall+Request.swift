import Admission
import Base
import CNGHTTP2
import Glibc

/// What came in a request's header fields.
struct RequestHead: ~Copyable {
    enum Fault { case method, contentType, path, timeout, headerList }

    /// Custom metadata, still in nghttp2's buffers.
    private var fields: [(name: OpaquePointer, value: OpaquePointer)] = []
    /// As RFC 9113, 6.5.2 counts: names, values, and 32 for each field.
    var listBytes = 0
    /// Memory of the fields. nghttp2 allocates each name and each value apart.
    var memoryBytes: Int { listBytes + 96 * fields.count }
    /// `memoryBytes`, once it is accounted for.
    var keptBytes = 0
    /// `ServerOptions.maxHeaderListBytes`.
    var listLimit = 0
    /// The value of `token` or `authorization`, among `fields`.
    var token: OpaquePointer?
    var isPost = false
    var isGRPC = false
    var timeout: Interval?
    var hasBadTimeout = false
    /// The start of the compression's name; empty for identity.
    var encoding = ""

    /// No compression has a longer name.
    static let maxEncodingBytes = 15
    /// HPACK can name a list of this size in a few bytes, so such a list counts as a compressed message.
    static let longListBytes = 4 << 10

    mutating func add(_ name: OpaquePointer, _ value: OpaquePointer) {
        nghttp2_rcbuf_incref(name)
        nghttp2_rcbuf_incref(value)
        fields.append((name, value))
    }

    mutating func removeAll() {
        for field in fields {
            nghttp2_rcbuf_decref(field.name)
            nghttp2_rcbuf_decref(field.value)
        }
        fields.removeAll(keepingCapacity: fields.count <= 16)
        token = nil
        listBytes = 0
        keptBytes = 0
        isPost = false
        isGRPC = false
        timeout = nil
        hasBadTimeout = false
        if !encoding.isEmpty { encoding = "" }
    }

    private func find(_ name: String) -> UnsafeRawBufferPointer? {
        var name = name
        return name.withUTF8 { wanted in
            fields.last { field in
                let name = field.name.contents
                return name.count == wanted.count && name.elementsEqual(wanted)
            }?.value.contents
        }
    }

    /// Nil also for a value that is not ASCII: gRPC does not allow it, and `String` is slow to decode and to compare it.
    func text(_ name: String) -> String? {
        guard let value = find(name), value.allSatisfy({ $0 < 0x80 }) else { return nil }
        return String(decoding: value, as: UTF8.self)
    }

    func bytes(_ name: String) -> Bytes? {
        guard let value = find(name) else { return nil }
        var metadata = Metadata()
        metadata.addReceived(name: name, value: value)
        return metadata.bytes(name)
    }

    func forEach(_ body: (_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Void) {
        for field in fields { body(field.name.contents, field.value.contents) }
    }

    var metadata: Metadata {
        var metadata = Metadata()
        for field in fields where field.name.contents.first != UInt8(ascii: ":") {
            metadata.addReceived(name: String(decoding: field.name.contents, as: UTF8.self), value: field.value.contents)
        }
        return metadata
    }
}

extension OpaquePointer {
    /// The bytes of a `nghttp2_rcbuf`: there as long as it is held.
    var contents: UnsafeRawBufferPointer {
        let text = nghttp2_rcbuf_get_buf(self)
        return UnsafeRawBufferPointer(start: text.base, count: text.len)
    }
}

extension UnsafeRawBufferPointer {
    func equals(_ text: StaticString) -> Bool {
        guard count == text.utf8CodeUnitCount, let baseAddress else { return count == 0 && text.utf8CodeUnitCount == 0 }
        return memcmp(baseAddress, text.utf8Start, count) == 0
    }

    func hasPrefix(_ text: StaticString) -> Bool {
        count >= text.utf8CodeUnitCount
            && UnsafeRawBufferPointer(rebasing: self[..<text.utf8CodeUnitCount]).equals(text)
    }
}

extension ServerCall {
    /// Takes a header field. False when the list is out of all proportion: see `maxHeaderListBytes`.
    func headerReceived(_ name: OpaquePointer, _ value: OpaquePointer) -> Bool {
        let nameBytes = name.contents
        let valueBytes = value.contents
        let limit = request.listLimit
        request.listBytes += nameBytes.count + valueBytes.count + 32
        if request.listBytes > RequestHead.longListBytes, let session { session.unpackedAt = session.bytesReceived }
        guard request.listBytes <= limit else { return request.listBytes <= 16 * limit }
        syntax.take(name: nameBytes, value: valueBytes)
        switch nameBytes.count {
        case 2 where nameBytes.equals("te"): break
        case 5 where nameBytes.equals(":path"):
            // A second path makes the request malformed, and must not start a second call.
            guard serverMethod == nil else { break }
            serverMethod = session?.method(at: valueBytes)
            serverMethod?.statistics.started += 1
            if serverMethod == nil { request.add(name, value) }
        case 7 where nameBytes.equals(":method"):
            request.isPost = valueBytes.equals("POST")
            request.add(name, value)
        case 7 where nameBytes.equals(":scheme"): break
        case 10 where nameBytes.equals(":authority"): request.add(name, value)
        case 12 where nameBytes.equals("content-type"):
            request.isGRPC = Self.isGRPC(valueBytes)
            if !request.isGRPC { request.add(name, value) }
        case 12 where nameBytes.equals("grpc-timeout"):
            request.timeout = Timeout.parse(valueBytes)
            request.hasBadTimeout = request.timeout == nil
        case 13 where nameBytes.equals("grpc-encoding"):
            if valueBytes.equals("identity") { break }
            request.encoding = String(decoding: valueBytes.prefix(RequestHead.maxEncodingBytes), as: UTF8.self)
        case 5 where nameBytes.equals("token"), 13 where nameBytes.equals("authorization"):
            request.add(name, value)
            if !valueBytes.isEmpty { request.token = value }
        case 20 where nameBytes.equals("grpc-accept-encoding"): break
        default: request.add(name, value)
        }
        return true
    }

    /// "application/grpc", with a subtype or parameters or without (gRPC over HTTP/2, "Content-Type").
    private static func isGRPC(_ value: UnsafeRawBufferPointer) -> Bool {
        guard value.hasPrefix("application/grpc") else { return false }
        return value.count == 16 || value[16] == UInt8(ascii: "+") || value[16] == UInt8(ascii: ";")
    }

    /// The header block is whole: judges it and starts the handler of a stream.
    func headersReceived(isLast: Bool) {
        guard let session else { return }
        isHalfClosed = isLast
        // Fields beyond the limit are not checked: such a request is refused for its size.
        let isTooLong = request.listBytes > request.listLimit
        guard isTooLong || syntax.hasValidHead && (!isLast || syntax.hasWholeBody) else { return rejectMalformed() }
        guard request.isPost, request.isGRPC else {
            // Who calls one of gRPC's methods in another way is told so.
            guard serverMethod == nil, let handler = session.core.onWebRequest else { return refuse(http: request.isPost ? "415" : "405") }
            widenWindow()
            return beginWeb(handler, isLast: isLast)
        }
        phase = .running
        // Nearly all of it is custom metadata, when it is much.
        request.keptBytes = request.memoryBytes
        guard session.core.account(inbound: request.keptBytes, of: session) else { return endOverloaded(session) }
        let limit = session.core.options.maxHeaderListBytes
        guard request.listBytes <= limit else {
            return end(Status(.resourceExhausted, "the headers' \(request.listBytes) bytes are over the limit of \(limit)"))
        }
        // A server that is not ready says so to everybody: their tokens may be good at another one. Strangers do not learn why.
        if serverMethod == nil, session.core.unknownMethod.code == .unavailable {
            let status = session.access == .stranger ? Status(.unavailable, "this server is not ready") : session.core.unknownMethod
            return end(session.core.notReady?(request.text(":path") ?? "") ?? status, session.core.options.refusalTrailers)
        }
        if serverMethod != nil, let refusal = session.role.refusal(of: policy) { return end(refusal) }
        // Strangers do not even learn which methods there are.
        let isForGate = serverMethod?.policy.access == .client && session.core.gate != nil
        guard isForGate || session.access >= policy.access else { return end(.refused(session.access)) }
        guard serverMethod != nil else { return end(session.core.unknownMethod) }
        guard policy.access != .client || session.seat.servesClients(at: session.core.now) else {
            return end(Status(.unavailable, session.core.ledger.explainRefusal(.connections)), session.core.options.refusalTrailers)
        }
        guard !request.hasBadTimeout else { return end(Status(.internal, "grpc-timeout is malformed")) }
        if let timeout = request.timeout {
            let deadline = session.core.now + timeout
            self.deadline = deadline
            session.core.deadlines.schedule(self.timeout, at: deadline)
        }
        if case .stream = serverMethod?.handler { widenWindow() }
        guard passesGate(session) else { return }
        startHandler()
        if isLast { requestEnded() }
    }

    /// A malformed request is a stream error (RFC 9113, 8.1.1).
    func rejectMalformed() {
        guard phase == .opening || phase == .running, let session else { return }
        session.noteComplaint("a malformed request on stream \(streamID)")
        reset(NGHTTP2_PROTOCOL_ERROR)
        tellCancelled()
        // The stream lives until the client reads the reset.
        releaseInput(session)
        request.removeAll()
    }

    func startHandler() {
        guard case .stream(let handler) = serverMethod?.handler else { return }
        handler(self)
    }

    /// A piece of the request's DATA.
    func dataReceived(_ bytes: UnsafeRawBufferPointer, isLastFrame: Bool) {
        guard let session else { return }
        let id = streamID
        movedBytes += UInt64(bytes.count)
        serverMethod?.statistics.receivedBytes += bytes.count
        if !syntax.take(bodyBytes: bytes.count) { rejectMalformed() }
        take(bytes, isLastFrame: isLastFrame, session)
        // The handler may have ended the call; the bytes were taken all the same.
        session.consume(bytes.count, stream: id, isHeldBack: isHeldBack)
        if isHeldBack { heldBackBytes += bytes.count }
    }

    func take(_ bytes: UnsafeRawBufferPointer, isLastFrame: Bool, _ session: ServerSession) {
        guard phase == .running else { return }
        let held = heldBytes
        switch serverMethod?.handler {
        case _ where inputWaits != nil: heldMessage = (heldMessage.take() ?? Bytes()).appending(Bytes(copying: bytes))
        case .message(let handler): messageData(bytes, isLastFrame, handler)
        case .stream where isLongAndCompressed(bytes):
            heldMessage = Bytes(copying: bytes)
            queueHeldInput(session)
        case .stream: streamData(bytes)
        case nil: break
        }
        didTake(session, heldBefore: held)
        if upload != nil || assembler.isPartial, case .message = serverMethod?.handler { paceUpload(received: bytes.count, session) }
    }

    private func isLongAndCompressed(_ bytes: UnsafeRawBufferPointer) -> Bool {
        !request.encoding.isEmpty && (assembler.partialBytes + bytes.count) * LongRequests.costOfCompressedByte > LongRequests.bytesAtOnce
    }

    func didTake(_ session: ServerSession, heldBefore held: Int) {
        // No memory limit counts the decompressed message, so an idle call must not keep it.
        if !unpacked.isEmpty { unpacked = Bytes() }
        guard heldBytes != held else { return }
        if !session.core.account(inbound: heldBytes - held, of: session) { endOverloaded(session) }
    }

    private func endOverloaded(_ session: ServerSession) {
        let limit = session.core.inboundBytesPerConnection
        abort(
            Status(.resourceExhausted, "requests in transit on this connection are over the limit of \(limit) bytes"),
            isDispatched ? Metadata() : session.core.options.refusalTrailers)
        releaseInput(session)
        request.removeAll()
    }

    /// The client has said all it will.
    func requestEnded() {
        isHalfClosed = true
        guard syntax.hasWholeBody else { return rejectMalformed() }
        guard phase == .running, !isDispatched, inputWaits == nil, let serverMethod else { return }
        guard !assembler.isPartial else { return abort(Status(.internal, "the call ends in the middle of a message")) }
        isDispatched = true
        switch serverMethod.handler {
        case .stream:
            onHalfClose?()
        case .message:
            guard heldMessage != nil else { return abort(Status(.internal, "the call carries no message")) }
            dispatchHeldMessage(onlyIfShort: true)
        }
    }
}
