import Admission
import Base
import CNGHTTP2

extension ServerCall {
    /// The header block is whole: judges it and starts the handler of a stream.
    func headersReceived(isLast: Bool) {
        guard let session else { return }
        isHalfClosed = isLast
        // Fields beyond the limit are not checked: such a request is refused for its size.
        let isTooLong = request.listBytes > request.listLimit
        guard isTooLong || syntax.hasValidHead && (!isLast || syntax.hasWholeBody) else { return rejectMalformed() }
        guard request.isPost, request.isGRPC else {
            // Who calls one of gRPC's methods in another way is told so.
            guard serverMethod == nil, let handler = session.core.onWebRequest else { return refuse(http: request.isPost ? 415 : 405) }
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
        guard session.core.holdsCall == nil || passesHold(session) else { return }
        prepare(session)
        guard phase == .running, passesGate(session) else { return }
        startHandler()
        if isLast { requestEnded() }
    }

    /// Ends a call that its connection may not make. Starts the deadline of any other.
    func prepare(_ session: ServerSession) {
        // A server that is not ready says so to everybody: their tokens may be good at another one. Strangers do not learn why.
        if serverMethod == nil, session.core.unknownMethod.code == .unavailable {
            let status = session.access == .stranger ? Status(.unavailable, "this server is not ready") : session.core.unknownMethod
            let path = request.text(":path") ?? ""
            let trailers = session.access == .stranger ? nil : session.core.notReadyTrailers[path]
            return end(session.core.notReady?(path) ?? status, trailers ?? session.core.options.refusalTrailers)
        }
        if serverMethod != nil, let refusal = session.role.refusal(of: policy) { return end(refusal) }
        // Strangers do not even learn which methods there are.
        let isForGate = serverMethod?.policy.access == .client && session.core.gate != nil
        guard isForGate || session.access >= policy.access else { return end(.refused(session.access)) }
        guard serverMethod != nil else { return end(session.core.unknownMethod) }
        guard policy.access != .client || session.seat.servesClients(at: session.core.now) else {
            return end(session.core.refusal(.connections, as: .unavailable), session.core.options.refusalTrailers)
        }
        guard !request.hasBadTimeout else { return end(Status(.internal, "grpc-timeout is malformed")) }
        if let timeout = request.timeout {
            let deadline = openedAt + timeout
            self.deadline = deadline
            session.core.deadlines.schedule(self.timeout, at: deadline)
        }
        if case .stream = serverMethod?.handler { widenWindow() }
    }

    /// A malformed request is a stream error (RFC 9113, 8.1.1).
    func rejectMalformed() {
        guard phase == .opening || phase == .running, let session else { return }
        session.perform(.complain("a malformed request on stream \(streamID)"))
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
        guard session.relay == nil else {
            // The I/O thread has opened the connection's window. A few bytes of the stream's are not worth waking it.
            if !isLastFrame { heldBackBytes += bytes.count }
            if !isHeldBack, heldBackBytes > session.core.initialWindowBytes / 16 { openWindow(session) }
            return
        }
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
