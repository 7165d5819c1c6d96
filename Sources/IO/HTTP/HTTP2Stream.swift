import Base
import GRPC

/// Carries a web request that shares an HTTP/2 connection with gRPC calls.
final class HTTP2Stream: HTTPTransport {
    private let stream: ServerCall

    private init(_ stream: ServerCall) { self.stream = stream }

    static func serve(_ stream: ServerCall, _ request: WebRequest, on server: HTTPServer) {
        let values = [request.path, request.authority] + request.fields.map(\.value)
        let isReadable = values.reduce(0) { $0 + $1.withUnsafeBytes { $0.countBeyondASCII } } <= HTTPLimits.fieldBytesBeyondASCII
        func text(_ bytes: Bytes) -> String { isReadable ? bytes.withUnsafeBytes { String(decoding: $0, as: UTF8.self) } : "" }
        var fields: HTTPFields = request.fields.map { (text($0.name), text($0.value)) }
        if !request.authority.isEmpty { fields = [("host", text(request.authority))] + fields.filter { $0.name != "host" } }
        let call = HTTPCall(
            HTTPHead(method: request.method.utf8String ?? "", target: text(request.path), fields: fields),
            from: HTTPClient(
                flow: stream.flow, address: stream.peerAddress, certificate: stream.certificate, isStranger: stream.isStranger,
                showsCertificate: stream.showsCertificate, isSecure: stream.isSecure, isHTTP2: true, role: stream.role),
            over: HTTP2Stream(stream), of: server)
        // Anybody can open a stream and send no body.
        stream.countAsIdle()
        stream.onMessage = { $0.withUnsafeBytes(call.take) }
        stream.onHalfClose = {
            if !call.isCancelledByHalfClose { stream.countAsActive() }
            call.endBody()
        }
        stream.onCancel = call.cancel
        stream.onWritable = { call.onWritable?() }
        if isReadable { server.dispatch(call) } else { call.refuse(400, HTTPHead.notASCII) }
    }

    var isWritable: Bool { stream.isWritable && !stream.isClosed }
    var servesClients: Bool { stream.servesClients }
    var hasInputEnded: Bool { false }
    var awaitsContinue: Bool { false }

    func sendContinue() {}

    func sendHead(_ status: Int, _ fields: HTTPFields, length: Int?, hasBody: Bool, first: Bytes) {
        stream.respond(
            status: status, fields.map { ($0.name.asciiLowercased, $0.value) } + (length.map { [("content-length", "\($0)")] } ?? []))
        if !first.isEmpty { send(first) }
    }

    func send(_ piece: Bytes) { stream.send(piece) }
    func finish() { stream.finish() }
    func abort() { stream.reset() }
    func countAsLongLived() { stream.countAsLongLived() }
    func countAsIdle() { stream.countAsIdle() }
    var unreadBytes: (unsent: Int, held: Int) { stream.unreadBytes }

    func vouch() { stream.vouchForConnection() }

    func hold(inbound: Int, outbound: Int) {
        if inbound != 0 { stream.countReceived(inbound) }
        if outbound != 0 { stream.countUnsent(outbound) }
    }
}
