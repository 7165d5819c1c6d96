import Base
import CNGHTTP2

/// nghttp2's callbacks. Each finds its session in the user data and its call at the stream; none may let the
/// session be deleted or fed.
extension ServerFraming {
    static func makeCallbacks() -> OpaquePointer {
        var callbacks: OpaquePointer?
        precondition(nghttp2_session_callbacks_new(&callbacks) == 0, "out of memory")
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, serverBeginsHeaders)
        nghttp2_session_callbacks_set_on_header_callback2(callbacks, serverReadsHeader)
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, serverReadsData)
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, serverReadsFrame)
        nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, serverRefusesFrame)
        nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, serverSendsFrame)
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, serverClosesStream)
        nghttp2_session_callbacks_set_error_callback2(callbacks, sessionComplains)
        return callbacks!
    }

    func stream(_ id: Int32) -> ServerStream? {
        guard let data = nghttp2_session_get_stream_user_data(session, id) else { return nil }
        return Unmanaged<ServerStream>.fromOpaque(data).takeUnretainedValue()
    }

    func frameReceived(_ frame: UnsafePointer<nghttp2_frame>) {
        let header = frame.pointee.hd
        switch nghttp2_frame_type(rawValue: UInt32(header.type)) {
        case NGHTTP2_HEADERS:
            if let call = reading {
                reading = nil
                deliver(.head(isLast: header.isEndOfStream), to: call)
            } else if let call = stream(header.stream_id) {
                deliver(header.isEndOfStream ? .ended : .malformed, to: call)
            }
        case NGHTTP2_DATA:
            if header.isEndOfStream, let call = stream(header.stream_id) { deliver(.ended, to: call) }
        case NGHTTP2_SETTINGS:
            guard !header.isAcknowledgement else { return }
            hasSettings = true
            owedAcknowledgements += 1
        case NGHTTP2_PING:
            if header.isAcknowledgement {
                pingAcknowledged()
            } else {
                pingReceived(unsafeBitCast(frame.pointee.ping.opaque_data, to: UInt64.self))
            }
        default: break
        }
    }

    func frameSent(_ frame: UnsafePointer<nghttp2_frame>) {
        let header = frame.pointee.hd
        switch nghttp2_frame_type(rawValue: UInt32(header.type)) {
        case NGHTTP2_HEADERS:
            // The answer is complete and the client still speaks: it need not (RFC 9113, 8.1).
            guard header.isEndOfStream, let call = stream(header.stream_id), !call.isHalfClosed else { return }
            resetStream(header.stream_id, NGHTTP2_NO_ERROR)
        case NGHTTP2_PING, NGHTTP2_SETTINGS:
            if header.isAcknowledgement { owedAcknowledgements -= 1 }
        case NGHTTP2_GOAWAY:
            noteGoAway(frame.pointee.goaway)
        default: break
        }
    }
}

extension nghttp2_frame_hd {
    var isEndOfStream: Bool { flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0 }
    var isAcknowledgement: Bool { flags & UInt8(NGHTTP2_FLAG_ACK.rawValue) != 0 }
}

private func server(_ data: UnsafeMutableRawPointer?) -> ServerFraming {
    Unmanaged<ServerFraming>.fromOpaque(data!).takeUnretainedValue()
}

private func serverBeginsHeaders(
    _: OpaquePointer?, _ frame: UnsafePointer<nghttp2_frame>?, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    let session = server(data)
    // If `reading` is still set, nghttp2 rejected its headers. That stream lives until the client reads the reset.
    session.reading?.request.removeAll()
    session.reading = nil
    session.trailerBytes = 0
    // A stream after the last one that a GOAWAY names is not served, whether the GOAWAY has left or waits: the client sends
    // the request again elsewhere (RFC 9113, 6.8).
    guard frame!.pointee.headers.cat == NGHTTP2_HCAT_REQUEST, session.departure != .final else { return 0 }
    guard let stream = session.openStream(frame!.pointee.hd.stream_id) else { return 0 }
    session.reading = stream
    nghttp2_session_set_stream_user_data(session.session, stream.streamID, Unmanaged.passRetained(stream).toOpaque())
    return 0
}

private func serverReadsHeader(
    _: OpaquePointer?, _: UnsafePointer<nghttp2_frame>?, _ name: OpaquePointer?, _ value: OpaquePointer?,
    _: UInt8, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    // The most frequent callback of all: nghttp2 holds the session and the stream its call, so nothing is retained.
    Unmanaged<ServerFraming>.fromOpaque(data!)._withUnsafeGuaranteedRef { session in
        if let reading = session.reading {
            let isTaken = Unmanaged.passUnretained(reading)._withUnsafeGuaranteedRef { $0.headerReceived(name!, value!, session) }
            if isTaken { return 0 }
        } else {
            session.trailerBytes += name!.contents.count + value!.contents.count + 32
            if session.trailerBytes <= 16 * session.setup.maxHeaderListBytes { return 0 }
        }
        session.fail("a header list more than sixteen times over the limit")
        return NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
    }
}

private func serverReadsData(
    _: OpaquePointer?, _ flags: UInt8, _ id: Int32, _ bytes: UnsafePointer<UInt8>?, _ count: Int,
    _ data: UnsafeMutableRawPointer?
) -> Int32 {
    let session = server(data)
    guard let call = session.stream(id) else {
        session.consume(count, stream: id, isHeldBack: false)
        return 0
    }
    let isLast = flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0
    session.deliver(.data(isLastFrame: isLast), UnsafeRawBufferPointer(start: bytes, count: count), to: call)
    return 0
}

private func serverReadsFrame(
    _: OpaquePointer?, _ frame: UnsafePointer<nghttp2_frame>?, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    server(data).frameReceived(frame!)
    return 0
}

/// grpc-go names stream 2^31 - 1 when it closes a connection, and nghttp2 takes odd numbers for an error there. That is no reason to warn
/// of each Go client that has done its work.
private func serverRefusesFrame(
    _: OpaquePointer?, _ frame: UnsafePointer<nghttp2_frame>?, _: Int32, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    let frame = frame!.pointee
    if UInt32(frame.hd.type) == NGHTTP2_GOAWAY.rawValue, frame.goaway.error_code == NGHTTP2_NO_ERROR.rawValue {
        server(data).peerHasLeft = true
    }
    return 0
}

private func serverSendsFrame(
    _: OpaquePointer?, _ frame: UnsafePointer<nghttp2_frame>?, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    server(data).frameSent(frame!)
    return 0
}

private func serverClosesStream(
    _: OpaquePointer?, _ id: Int32, _: UInt32, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    let session = server(data)
    if let call = nghttp2_session_get_stream_user_data(session.session, id) { session.closeStream(call) }
    return 0
}

func sessionComplains(
    _: OpaquePointer?, _: Int32, _ text: UnsafePointer<CChar>?, _ count: Int, _ data: UnsafeMutableRawPointer?
) -> Int32 {
    let session = Unmanaged<HTTP2Session>.fromOpaque(data!).takeUnretainedValue()
    // nghttp2 quotes a bad header field whole.
    session.noteComplaint(String(decoding: UnsafeRawBufferPointer(start: text, count: min(count, 200)), as: UTF8.self))
    return 0
}
