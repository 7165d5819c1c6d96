import Admission
import Base
import EventLoop

// From the bytes of DATA frames to the messages that a handler gets.
extension ServerCall {
    /// One message is expected, and the end. Mostly both come in one frame: then the handler reads the message
    /// where it lies.
    func messageData(
        _ bytes: UnsafeRawBufferPointer, _ isLastFrame: Bool, _ handler: (ServerCall, RawSpan) -> Void
    ) {
        var rest = bytes
        while phase == .running, let session, let sent = nextMessage(&rest) {
            guard heldMessage == nil, !isDispatched else {
                return abort(Status(.internal, "more than one message where one is expected"))
            }
            if isLastFrame, rest.isEmpty, let message = messageIfShort(sent, session) {
                (isHalfClosed, isDispatched) = (true, true)
                return dispatch(message, to: handler)
            }
            if phase == .running { heldMessage = Bytes(copying: sent) }
        }
    }

    /// The decompressed message, if it may go to its handler at once; see `LongRequests`. Nil too when the call has failed.
    private func messageIfShort(_ sent: UnsafeRawBufferPointer, _ session: ServerSession) -> UnsafeRawBufferPointer? {
        // Others wait for the calls of members.
        if session.isPreferred, !assembler.isCompressed { return sent }
        let allowed = session.bytesAtOnce
        let cost = sent.count * (assembler.isCompressed ? LongRequests.costOfCompressedByte : 1)
        // The calls of one connection keep their order.
        guard cost <= allowed, session.longRequests.isEmpty else { return nil }
        session.bytesAtOnce -= cost
        guard assembler.isCompressed else { return sent }
        let message = decompressed(sent, upTo: allowed / LongRequests.costOfDecompressedByte)
        session.bytesAtOnce -= message.map { $0.count * LongRequests.costOfDecompressedByte } ?? allowed
        return message
    }

    private func dispatch(_ message: UnsafeRawBufferPointer, to handler: (ServerCall, RawSpan) -> Void) {
        if message.count > Self.smallRequestBytes, let session, !session.takesLargeRequests {
            return abort(session.core.refusal(.abandonedBytes), session.core.options.refusalTrailers)
        }
        requestBytes = message.count
        isActive = true
        handler(self, message.bytes)
    }

    /// Hands the only message to the handler. `onlyIfShort`: a long one goes to `LongRequests` instead.
    func dispatchHeldMessage(onlyIfShort: Bool = false) {
        guard phase == .running, let session, let held = heldMessage, case .message(let handler) = serverMethod?.handler else { return }
        guard onlyIfShort || reserveScratch(forMessageOf: held.count, session) else { return }
        held.withUnsafeBytes { sent in
            guard let message = onlyIfShort ? messageIfShort(sent, session) : decompressed(sent) else { return }
            heldMessage = nil
            _ = session.core.account(inbound: -held.count, of: session)
            dispatch(message, to: handler)
        }
        if !unpacked.isEmpty { unpacked = Bytes() }
        guard phase == .running, heldMessage != nil else { return }
        // It is not active yet: a connection that only waits here gives way to a new one.
        session.addLongRequest(LongRequests.Call(stream: streamID, isCompressed: assembler.isCompressed))
    }

    func streamData(_ bytes: UnsafeRawBufferPointer) {
        guard outgoing.isFramed else { return onMessage?(bytes.bytes) ?? () }
        var rest = bytes
        while phase == .running, let sent = nextMessage(&rest), let message = decompressed(sent) { onMessage?(message.bytes) }
        if phase == .running, assembler.isPartial { onPartOfMessage?() }
    }

    private var maxMessageBytes: Int { serverMethod?.maxMessageBytes ?? session?.core.options.maxMessageBytes ?? 0 }

    /// The next whole message, as it was sent.
    private func nextMessage(_ rest: inout UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        let limit = maxMessageBytes
        do throws(MessageAssembler.Fault) {
            let message = try assembler.next(from: &rest, limit: limit)
            if message != nil { serverMethod?.statistics.receivedMessages += 1 }
            return message
        } catch {
            if case .tooLong(let length, _) = error, EtcdStatus.appliesTo(path) {
                abort(EtcdStatus.messageTooLarge(length, limit: limit, etcdLimit: session?.core.etcdMessageBytes ?? .max))
            } else {
                abort(error.status)
            }
            return nil
        }
    }

    /// The last message as its client wrote it, lent until the next one (gRPC over HTTP/2, "Message-Encoding"). Nil when it has more than
    /// `allowed` bytes, or when the call has failed.
    private func decompressed(_ message: UnsafeRawBufferPointer, upTo allowed: Int = .max) -> UnsafeRawBufferPointer? {
        guard assembler.isCompressed else { return message }
        guard let session else { return nil }
        session.unpackedAt = session.bytesReceived
        // Methods that allow more than the usual limit would get more time than an election takes.
        var limit = min(maxMessageBytes, session.core.options.maxMessageBytes)
        if case .stream = serverMethod?.handler { limit = min(limit, LongRequests.decompressedInStream) }
        let compression: Compression
        switch request.encoding {
        case "gzip": compression = .gzip
        case "deflate": compression = .zlib
        case "":
            abort(Status(.internal, "a message is marked as compressed, but grpc-encoding names no algorithm"))
            return nil
        default:
            abort(Status(.unimplemented, "unsupported compression \(request.encoding): use gzip or deflate"))
            return nil
        }
        do throws(Compression.Failure) {
            // 20 ns for each byte that is allowed: several times what a compressor's output needs. But less than an election timeout.
            // It is processor time, so that a busy machine gets no honest message refused.
            let end = message.count > Compression.pieceBytes ? threadTime() + .milliseconds(min(5 + UInt64(limit) / 50_000, 300)) : nil
            unpacked = try compression.unpack(message, limit: min(limit, allowed)) { end.map { threadTime() > $0 } ?? false }
            // The storage does not move, and `unpacked` holds it.
            return unpacked.withUnsafeBytes { $0 }
        } catch .tooLong {
            guard allowed >= limit else { return nil }
            abort(Status(.resourceExhausted, "a message decompresses to more than the limit of \(limit) bytes"))
        } catch .overdue {
            abort(Status(.resourceExhausted, "a message takes too long to decompress: send it uncompressed"))
        } catch {
            abort(Status(.internal, "a message is not valid \(request.encoding) data"))
        }
        return nil
    }
}
