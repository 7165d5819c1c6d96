public import Base
import CNGHTTP2

extension ServerCall {
    // MARK: What the handler may say

    /// Answers with one message and OK.
    public func reply(_ message: Bytes, trailers: Metadata = Metadata()) {
        guard phase == .running else { return }
        queue(message)
        end(.ok, trailers)
    }

    /// Answers with one message that is made as the client reads it, and OK. What it holds until then counts in its place.
    public func reply(_ message: any MessageSource, holding bytes: Int) {
        guard phase == .running else { return }
        if let session, session.failure == nil {
            outgoing.append(message)
            serverMethod?.statistics.sentMessages += 1
            heldBySource = max(bytes, 1)
            countUnread(heldBySource, session)
        }
        end(.ok)
    }

    /// Sends one message of several. It is copied to the wire at the end of the turn, or when the client has read
    /// enough of what went before: see `isWritable`.
    public func send(_ message: Bytes) {
        guard phase == .running, let session else { return }
        queue(message)
        didSend(session)
    }

    /// Starts a message that is too long to hold in memory. Exactly `length` bytes must follow through `send(part:)`, and nothing else.
    public func beginMessage(length: Int) {
        serverMethod?.statistics.sentMessages += 1
        send(part: Bytes([0] + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: length >> $0) }))
    }

    /// Sends the next bytes of the message that `beginMessage` started.
    public func send(part: Bytes) {
        guard !isClosed, !part.isEmpty, let session else { return }
        outgoing.append(unframed: part)
        countUnread(part.count, session)
        didSend(session)
    }

    private func didSend(_ session: ServerSession) {
        if !isWritable {
            isBlocked = true
            session.hasWaitingWriters = true
        }
        submit(session)
    }

    /// The handler keeps so many bytes for messages that it has yet to send: they count as unread answers until the stream is gone.
    /// Negative: it has let go of so many. False: the stream is gone.
    @discardableResult
    public func countUnsent(_ bytes: Int) -> Bool {
        guard let session else { return false }
        heldByHandler += bytes
        session.core.account(unsent: bytes, of: session)
        return true
    }

    /// The request takes this much memory as the handler has decoded it. To be called before `countRequest`.
    public func noteDecodedRequest(bytes: Int) {
        if session != nil { requestBytes = max(requestBytes, bytes) }
    }

    /// The handler keeps its request while it waits: that counts as unsent bytes do.
    public func countRequest() {
        guard requestBytes > Self.smallRequestBytes, !isRequestCounted else { return }
        countUnsent(requestBytes)
        isRequestCounted = true
    }

    /// Ends the call after what was sent.
    public func finish(_ status: Status = .ok, trailers: Metadata = Metadata()) {
        guard phase == .running else { return }
        end(status, trailers)
    }

    /// Ends the call with an error; messages of which nothing is sent are dropped.
    public func fail(_ status: Status, trailers: Metadata = Metadata()) {
        guard phase == .running else { return }
        // In the middle of a message a client looks for no status.
        account(gone: outgoing.removeWaiting())
        end(status, trailers)
    }

    /// Ends the call without a status: the client sees CANCELLED.
    public func reset() {
        guard phase == .running else { return }
        reset(NGHTTP2_CANCEL)
    }

    func reset(_ error: nghttp2_error_code) {
        guard let session else { return }
        phase = .ended
        isActive = false
        endUpload(session)
        session.core.deadlines.cancel(timeout)
        dropOutgoing()
        session.resetStream(streamID, error)
    }

    /// Takes no more bytes from this stream than its window allows, until `resumeInput`. Messages whose bytes
    /// have come already are still delivered.
    public func holdInput() { isHeldBack = true }

    /// Lets the client go on.
    public func resumeInput() {
        guard isHeldBack else { return }
        isHeldBack = false
        session?.consumeStream(streamID, heldBackBytes)
        heldBackBytes = 0
    }

    // MARK: How it is sent

    private func queue(_ message: Bytes) {
        // One that is being closed would only hold it.
        guard let session, session.failure == nil else { return }
        outgoing.append(message)
        serverMethod?.statistics.sentMessages += 1
        countUnread(message.count + outgoing.prefixBytes, session)
    }

    private func dropOutgoing() { account(gone: outgoing.removeAll()) }

    /// So many bytes of `outgoing` are sent, or forgotten.
    func account(gone bytes: Int) {
        guard bytes > 0, let session else { return }
        defer { accountSentPart(session) }
        guard heldBySource > 0 else { return countUnread(-bytes, session) }
        guard outgoing.isEmpty else { return }
        countUnread(-heldBySource, session)
        heldBySource = 0
    }

    /// A message keeps all its memory until its last byte is sent. The sent part counts, but keeps no other call waiting.
    private func accountSentPart(_ session: ServerSession) {
        guard outgoing.sentPart != heldSentPart else { return }
        session.core.account(unsent: outgoing.sentPart - heldSentPart, of: session)
        heldSentPart = outgoing.sentPart
    }

    /// Fails a call from outside its handler, and tells the handler through `onCancel`.
    public func cancel(with status: Status) {
        guard phase == .running else { return }
        fail(status)
        tellCancelled()
    }

    /// Ends a call that its handler did not end, and tells it.
    func abort(_ status: Status, _ trailers: Metadata = Metadata()) {
        guard phase == .running else { return }
        dropOutgoing()
        end(status, trailers)
        tellCancelled()
    }

    func end(_ status: Status, _ trailers: Metadata = Metadata()) {
        guard phase == .running, let session else { return }
        phase = .ended
        isActive = false
        endUpload(session)
        session.core.deadlines.cancel(timeout)
        if !status.isOK { self.status = status }
        if !trailers.isEmpty { self.trailers = trailers }
        outgoing.isEnded = true
        submit(session)
    }

    /// Gives nghttp2 something to do about this stream.
    private func submit(_ session: ServerSession) {
        if !headersSent {
            submitHeaders(session)
        } else if isDeferred {
            isDeferred = false
            nghttp2_session_resume_data(session.session, streamID)
        }
        session.markDirty()
    }

    private func submitHeaders(_ session: ServerSession) {
        headersSent = true
        if outgoing.isEmpty && outgoing.isEnded, outgoing.isFramed {
            var list = HeaderList()
            list.add(":status", "200")
            list.add("content-type", "application/grpc")
            addTrailers(to: &list)
            list.withFields { _ = nghttp2_submit_response(session.session, streamID, $0, $1, nil) }
            return
        }
        if responseMetadata.isEmpty {
            var source = outgoingSource
            nghttp2_submit_response(session.session, streamID, session.core.headers, 2, &source)
            return
        }
        var list = HeaderList()
        list.add(":status", "200")
        list.add("content-type", "application/grpc")
        list.add(responseMetadata)
        submit(list, session)
    }

    /// Begins the answer with these header fields.
    func submit(_ list: consuming HeaderList, _ session: ServerSession) {
        var source = outgoingSource
        list.withFields { _ = nghttp2_submit_response(session.session, streamID, $0, $1, &source) }
        session.markDirty()
    }

    private var outgoingSource: nghttp2_data_provider {
        nghttp2_data_provider(
            source: nghttp2_data_source(ptr: Unmanaged.passUnretained(self).toOpaque()), read_callback: serverReadsOutgoing)
    }

    private func addTrailers(to list: inout HeaderList) {
        if status.isOK {
            list.add("grpc-status", "0")
        } else {
            list.add("grpc-status", Bytes(utf8: "\(status.code.rawValue)"))
            if !status.message.isEmpty { list.add("grpc-message", PercentEncoding.encode(status.message)) }
            if status.code == .unimplemented { list.add("grpc-accept-encoding", "identity,deflate,gzip") }
        }
        list.add(trailers)
    }

    private func submitTrailers(_ session: ServerSession) {
        if status.isOK && trailers.isEmpty {
            nghttp2_submit_trailer(session.session, streamID, session.core.okTrailer, 1)
            return
        }
        var list = HeaderList()
        addTrailers(to: &list)
        list.withFields { _ = nghttp2_submit_trailer(session.session, streamID, $0, $1) }
    }

    /// Not gRPC at all: an HTTP status says so best.
    func refuse(http code: StaticString) {
        guard let session else { return }
        // The stream lives until the client reads this answer.
        releaseInput(session)
        request.removeAll()
        phase = .ended
        headersSent = true
        var list = HeaderList()
        list.add(":status", code)
        list.withFields { _ = nghttp2_submit_response(session.session, streamID, $0, $1, nil) }
        session.markDirty()
    }

    /// nghttp2 asks for DATA.
    fileprivate func readOutgoing(_ target: UnsafeMutableRawBufferPointer, _ flags: UnsafeMutablePointer<UInt32>) -> Int {
        guard let session else { return Int(NGHTTP2_ERR_CALLBACK_FAILURE.rawValue) }
        let count = outgoing.fill(target)
        movedBytes += UInt64(count)
        serverMethod?.statistics.sentBytes += count
        account(gone: count)
        guard outgoing.isEmpty else { return count }
        if outgoing.isEnded, !outgoing.isFramed {
            flags.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue
            return count
        }
        if outgoing.isEnded {
            flags.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue | NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
            submitTrailers(session)
            return count
        }
        guard count == 0 else { return count }
        isDeferred = true
        return Int(NGHTTP2_ERR_DEFERRED.rawValue)
    }
}

private func serverReadsOutgoing(
    _: OpaquePointer?, _: Int32, _ target: UnsafeMutablePointer<UInt8>?, _ length: Int,
    _ flags: UnsafeMutablePointer<UInt32>?, _ source: UnsafeMutablePointer<nghttp2_data_source>?,
    _: UnsafeMutableRawPointer?
) -> Int {
    let call = Unmanaged<ServerCall>.fromOpaque(source!.pointee.ptr).takeUnretainedValue()
    return call.readOutgoing(UnsafeMutableRawBufferPointer(start: target, count: length), flags!)
}
