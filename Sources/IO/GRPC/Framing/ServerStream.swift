import Base
import CNGHTTP2

/// The HTTP/2 half of a call: it parses the request's header fields and frames the response. It decides nothing about the call.
///
/// A `ServerCall` is its own stream, unless an I/O thread has the connection and keeps a `RelayedStream` for it.
public class ServerStream {
    final var streamID: Int32 = 0
    final var request = RequestHead()
    final var syntax = RequestSyntax()
    final var isHalfClosed = false

    final var outgoing = MessageQueue()
    final var headersSent = false
    /// nghttp2 found nothing to send and asks again only when told to.
    final var isDeferred = false
    final var headers = Metadata()
    final var status = Status.ok
    final var trailers = Metadata()

    init() {}
}

extension ServerStream {
    /// Takes a header field. False when the list is out of all proportion: see `maxHeaderListBytes`.
    func headerReceived(_ name: OpaquePointer, _ value: OpaquePointer, _ session: ServerFraming) -> Bool {
        let nameBytes = name.contents
        let valueBytes = value.contents
        let limit = request.listLimit
        request.listBytes += nameBytes.count + valueBytes.count + 32
        if request.listBytes > RequestHead.longListBytes { session.unpackedAt = session.bytesReceived }
        guard request.listBytes <= limit else { return request.listBytes <= 16 * limit }
        syntax.take(name: nameBytes, value: valueBytes)
        switch nameBytes.count {
        case 2 where nameBytes.equals("te"): break
        case 5 where nameBytes.equals(":path"):
            if session.keepsPath(valueBytes, of: self) { request.add(name, value) }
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
            if !valueBytes.isEmpty { request.token = valueBytes }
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

}
