import Admission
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
            queuedBytes += message.count + outgoing.prefixBytes
            perform(.source(message), session)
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
        queuedBytes += part.count
        perform(.part(part), session)
        countUnread(part.count, session)
        didSend(session)
    }

    private func didSend(_ session: ServerSession) {
        if !isWritable {
            isBlocked = true
            session.hasWaitingWriters = true
        }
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
        if queuedBytes > 0, let session { perform(.dropWaiting, session) }
        end(status, trailers)
    }

    /// Ends the call without a status: the client sees CANCELLED.
    public func reset() {
        guard phase == .running else { return }
        reset(NGHTTP2_CANCEL)
    }

    /// Ends a call that changed nothing, in the middle of a message: the client sees UNAVAILABLE, and may retry.
    public func interrupt() {
        guard phase == .running else { return }
        status = Status(.unavailable, "interrupted")
        reset(NGHTTP2_REFUSED_STREAM)
    }

    func reset(_ error: nghttp2_error_code) {
        guard let session else { return }
        phase = .ended
        isActive = false
        endUpload(session)
        session.core.deadlines.cancel(timeout)
        dropOutgoing()
        perform(.reset(error), session)
    }

    /// Takes no more bytes from this stream than its window allows, until `resumeInput`. Messages whose bytes
    /// have come already are still delivered.
    public func holdInput() { isHeldBack = true }

    /// Lets the client go on.
    public func resumeInput() {
        guard isHeldBack else { return }
        isHeldBack = false
        if heldBackBytes > 0, let session { openWindow(session) }
    }

    func openWindow(_ session: ServerSession) {
        perform(.consume(heldBackBytes), session)
        heldBackBytes = 0
    }

    // MARK: How it is sent

    @inline(__always)
    func perform(_ step: StreamStep, _ session: ServerSession) {
        if let relay = session.relay { relay.send(.stream(streamID, step)) } else { apply(step, session) }
    }

    private func queue(_ message: Bytes) {
        // One that is being closed would only hold it.
        guard let session, session.failure == nil else { return }
        queuedBytes += message.count + outgoing.prefixBytes
        perform(.message(message), session)
        serverMethod?.statistics.sentMessages += 1
        countUnread(message.count + outgoing.prefixBytes, session)
    }

    private func dropOutgoing() { if queuedBytes > 0, let session { perform(.dropAll, session) } }

    func account(_ progress: OutputProgress, _ session: ServerSession) {
        let bytes = progress.sent + progress.dropped
        guard bytes > 0 else { return }
        queuedBytes -= bytes
        movedBytes += UInt64(progress.sent)
        if progress.sent > 0 { session.seat.readAt = session.core.now }
        serverMethod?.statistics.sentBytes += progress.sent
        defer { account(sentPart: progress.sentPart, session) }
        guard heldBySource > 0 else { return countUnread(-bytes, session) }
        guard queuedBytes == 0 else { return }
        countUnread(-heldBySource, session)
        heldBySource = 0
    }

    /// A message keeps all its memory until its last byte is sent. The sent part counts, but keeps no other call waiting.
    private func account(sentPart: Int, _ session: ServerSession) {
        guard sentPart != heldSentPart else { return }
        session.core.account(unsent: sentPart - heldSentPart, of: session)
        heldSentPart = sentPart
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
        if !status.isOK || !trailers.isEmpty { perform(.status(self.status, trailers), session) }
        outgoing.isEnded = true
        perform(.end, session)
    }

    /// Not gRPC at all: an HTTP status says so best.
    func refuse(http code: Int) {
        guard let session else { return }
        // The stream lives until the client reads this answer.
        releaseInput(session)
        request.removeAll()
        phase = .ended
        perform(.refuse(status: code), session)
    }

}
