import Base
import CNGHTTP2

/// What a call asks of its stream.
enum StreamStep {
    case headers(Metadata)
    case message(Bytes)
    /// Bytes that get no prefix of their own.
    case part(Bytes)
    indirect case source(any MessageSource)
    /// Comes before `end`, unless the call ends with OK and no trailers.
    indirect case status(Status, Metadata)
    case end
    case dropWaiting, dropAll
    case reset(nghttp2_error_code)

    /// The response is not gRPC, so it has neither prefixes nor trailers.
    case unframed
    case webHead(status: Int, [(name: String, value: String)])
    case refuse(status: Int)

    /// Opens the request's window by this many bytes.
    case consume(Int)
    case widenWindow(Int32)
    /// Causes `StreamEvent.windowShut` if the response has no window left.
    case checkWindow
}

/// Bytes that have left a stream's queue.
struct OutputProgress {
    var sent = 0
    var dropped = 0
    /// `MessageQueue.sentPart` afterwards.
    var sentPart = 0
}

extension ServerStream {
    /// Inlined, so that a call without an I/O thread builds no step.
    @inline(__always)
    func apply(_ step: StreamStep, _ session: ServerFraming) {
        switch step {
        case .headers(let metadata): headers = metadata
        case .message(let message):
            outgoing.append(message)
            submit(session)
        case .part(let part):
            outgoing.append(unframed: part)
            submit(session)
        case .source(let source): outgoing.append(source)
        case .status(let status, let trailers): (self.status, self.trailers) = (status, trailers)
        case .end:
            outgoing.isEnded = true
            submit(session)
        case .dropWaiting: session.note(OutputProgress(dropped: outgoing.removeWaiting(), sentPart: outgoing.sentPart), of: self)
        case .dropAll: session.note(OutputProgress(dropped: outgoing.removeAll()), of: self)
        case .reset(let error): session.resetStream(streamID, error)
        case .unframed: outgoing.isFramed = false
        case .webHead(let status, let fields): submitWebHead(status, fields, hasBody: true, session)
        case .refuse(let status): submitWebHead(status, [], hasBody: false, session)
        case .consume(let count): session.consumeStream(streamID, count)
        case .widenWindow(let size):
            guard nghttp2_session_get_stream_effective_local_window_size(session.session, streamID) < size else { return }
            nghttp2_session_set_local_window_size(session.session, UInt8(NGHTTP2_FLAG_NONE.rawValue), streamID, size)
            session.markDirty()
        case .checkWindow:
            if nghttp2_session_get_stream_remote_window_size(session.session, streamID) <= 0 { session.deliver(.windowShut, to: self) }
        }
    }

    private func submitWebHead(_ status: Int, _ fields: [(name: String, value: String)], hasBody: Bool, _ session: ServerFraming) {
        guard !headersSent else { return }
        headersSent = true
        var list = HeaderList()
        list.add(":status", Bytes(utf8: "\(status)"))
        for field in fields { list.add(name: Bytes(utf8: field.name), value: Bytes(utf8: field.value)) }
        guard !hasBody else { return submit(list, session) }
        list.withFields { _ = nghttp2_submit_response(session.session, streamID, $0, $1, nil) }
        session.markDirty()
    }

    /// Gives nghttp2 something to do about this stream.
    private func submit(_ session: ServerFraming) {
        if !headersSent {
            submitHeaders(session)
        } else if isDeferred {
            isDeferred = false
            nghttp2_session_resume_data(session.session, streamID)
        }
        session.markDirty()
    }

    private func submitHeaders(_ session: ServerFraming) {
        headersSent = true
        if outgoing.isEmpty && outgoing.isEnded, outgoing.isFramed {
            var list = HeaderList()
            list.add(":status", "200")
            list.add("content-type", "application/grpc")
            addTrailers(to: &list)
            list.withFields { _ = nghttp2_submit_response(session.session, streamID, $0, $1, nil) }
            return
        }
        if headers.isEmpty {
            var source = outgoingSource
            nghttp2_submit_response(session.session, streamID, okHeaders, 2, &source)
            return
        }
        var list = HeaderList()
        list.add(":status", "200")
        list.add("content-type", "application/grpc")
        list.add(headers)
        submit(list, session)
    }

    /// Begins the answer with these header fields.
    private func submit(_ list: consuming HeaderList, _ session: ServerFraming) {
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
            if let name = status.reason.wireName { list.add("swiftwater-reason", Bytes(utf8: name)) }
            if status.code == .unimplemented { list.add("grpc-accept-encoding", "identity,deflate,gzip") }
        }
        list.add(trailers)
    }

    private func submitTrailers(_ session: ServerFraming) {
        if status.isOK && trailers.isEmpty {
            nghttp2_submit_trailer(session.session, streamID, okTrailer, 1)
            return
        }
        var list = HeaderList()
        addTrailers(to: &list)
        list.withFields { _ = nghttp2_submit_trailer(session.session, streamID, $0, $1) }
    }

    /// nghttp2 asks for DATA.
    fileprivate func readOutgoing(_ target: UnsafeMutableRawBufferPointer, _ flags: UnsafeMutablePointer<UInt32>, _ session: ServerFraming)
        -> Int
    {
        let count = outgoing.fill(target)
        session.note(OutputProgress(sent: count, sentPart: outgoing.sentPart), of: self)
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
    _ data: UnsafeMutableRawPointer?
) -> Int {
    let stream = Unmanaged<ServerStream>.fromOpaque(source!.pointee.ptr).takeUnretainedValue()
    let session = Unmanaged<ServerFraming>.fromOpaque(data!).takeUnretainedValue()
    return stream.readOutgoing(UnsafeMutableRawBufferPointer(start: target, count: length), flags!, session)
}

private nonisolated(unsafe) let okHeaders = lasting([
    HeaderList.field(":status", "200"), HeaderList.field("content-type", "application/grpc"),
])
private nonisolated(unsafe) let okTrailer = lasting([HeaderList.field("grpc-status", "0")])

/// A pointer has no reference count for threads to contend on.
private func lasting(_ fields: [nghttp2_nv]) -> UnsafePointer<nghttp2_nv> {
    let memory = UnsafeMutablePointer<nghttp2_nv>.allocate(capacity: fields.count)
    memory.initialize(from: fields, count: fields.count)
    return UnsafePointer(memory)
}
