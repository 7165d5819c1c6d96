import Base
import Client
import EventLoop
import HTTP
import TLS

/// Passes requests to one member with the command line's credentials, and none of the browser's. Confined to its loop.
///
/// Each request has its own connection in HTTP/1.0, so a response is never chunked and ends with that connection.
final class Upstream: @unchecked Sendable {
    private static let mostHeadBytes = 64 << 10
    private static let passedFields = [
        "content-type", "cache-control", "content-security-policy", "cross-origin-resource-policy", "retry-after", "x-content-type-options",
        "x-frame-options",
    ]

    private let loop: Loop
    private let endpoint: Endpoint
    private let client: Client
    private var options: ClientOptions { client.options }
    private var token: String?
    /// Requests that are sent again once the token is renewed.
    private var retries: [() -> Void] = []
    /// Requests that wait for `Client.maySendToken`.
    private var unchecked: [(Result<Bool, ClientError>) -> Void] = []
    /// Its session is resumed.
    private var lastFilter: TLSFilter?

    init(_ loop: Loop, _ endpoint: Endpoint, _ client: Client) {
        (self.loop, self.endpoint, self.client, token) = (loop, endpoint, client, client.options.token)
    }

    /// The client's own connection to the same address shows which cluster answers there.
    func forward(_ call: HTTPCall, to target: String, _ body: Bytes, adding fields: HTTPFields, isRetry: Bool = false) {
        unchecked.append { [self] check in
            guard !call.isClosed else { return }
            switch check {
            case .success(let withToken): send(call, to: target, body, adding: fields, isRetry: isRetry, withToken: withToken)
            case .failure(let error): call.refuse(error.kind == .noAnswer ? 502 : 503, "\(error)", fields)
            }
        }
        guard unchecked.count == 1 else { return }
        Task.detached { [self] in
            let check: Result<Bool, ClientError>
            do throws(ClientError) { check = .success(try await client.maySendToken(to: endpoint)) } catch { check = .failure(error) }
            loop.perform { [self] in for request in exchange(&unchecked, with: []) { request(check) } }
        }
    }

    private func send(_ call: HTTPCall, to target: String, _ body: Bytes, adding fields: HTTPFields, isRetry: Bool, withToken: Bool) {
        let retry: (() -> Void)? =
            isRetry || options.etcdLogin == nil
            ? nil
            : { [self] in
                if !call.isClosed { forward(call, to: target, body, adding: fields, isRetry: true) }
            }
        let attempt = TCPConnection.connect(to: endpoint.host, port: endpoint.port, on: loop, timeout: options.timeout) { [self] result in
            let tcp: TCPConnection
            do { tcp = try result.get() } catch { return call.refuse(502, "\(error)", fields) }
            tcp.secureHTTP(with: options.credentials?.current, to: endpoint.host, after: lastFilter)
            pipe(tcp, to: call, isPage: target == "/", adding: fields, retry: retry)
            // The member may not know the name under which it is reached, but it takes any address.
            let host = tcp.peerAddress.map { HostPort(host: $0.host, port: endpoint.port).description } ?? "localhost"
            let lines =
                [
                    "\(call.head.method) \(target) HTTP/1.0", "Host: \(host)", "Content-Type: application/json",
                    "Content-Length: \(body.count)",
                ]
                + (withToken ? token.map { ["Authorization: Bearer \($0)"] } ?? [] : [])
            tcp.write(gathering: [Bytes(utf8: lines.joined(separator: "\r\n") + "\r\n\r\n"), body])
        }
        call.onCancel = attempt.cancel
        call.cancelOnHalfClose()
    }

    private func pipe(_ tcp: TCPConnection, to call: HTTPCall, isPage: Bool, adding fields: HTTPFields, retry: (() -> Void)?) {
        var (head, length, sent) = ([UInt8](), Int?.none, 0)
        call.onCancel = { tcp.close() }
        call.onWritable = tcp.resumeReading
        tcp.onRead = { [self] span in
            var piece = Bytes(copying: span)
            if !call.hasResponded {
                head += piece.array
                guard let gap = head.firstRange(of: [13, 10, 13, 10]) else { return head.count > Self.mostHeadBytes ? tcp.close() : () }
                guard let (status, given) = Self.parse(head[..<gap.lowerBound]) else { return tcp.close() }
                if status == 401, let retry {
                    tcp.onClose = { _ in }
                    tcp.close()
                    return renewToken(then: retry)
                }
                guard status != 404 || !isPage else {
                    call.refuse(502, "\(endpoint) serves no dashboard: its JSON gateway is off, or on --listen-client-http-urls", fields)
                    return tcp.close()
                }
                (length, piece) = (given["content-length"].flatMap { Int($0) }, Bytes(head[gap.upperBound...]))
                lastFilter = tcp.filter as? TLSFilter
                call.respond(
                    status, fields + Self.passedFields.compactMap { name in given[name].map { (name, $0) } }, length: length, first: Bytes()
                )
            }
            sent += piece.count
            call.send(piece)
            if !call.isWritable { tcp.pauseReading() }
        }
        tcp.onClose = { [endpoint] _ in
            guard call.hasResponded else { return call.refuse(502, "\(endpoint) closed the connection without a response", fields) }
            if call.wantsBody, sent != length ?? sent { call.abort() } else { call.finish() }
        }
        tcp.resumeReading()
    }

    private func renewToken(then retry: @escaping () -> Void) {
        retries.append(retry)
        guard retries.count == 1 else { return }
        Task.detached { [self] in
            // If this fails, the member's refusal of the old token reaches the page.
            let renewed = try? await client.validToken()
            loop.perform { [self] in
                token = renewed ?? token
                for retry in exchange(&retries, with: []) { retry() }
            }
        }
    }

    private static func parse(_ head: ArraySlice<UInt8>) -> (status: Int, fields: [String: String])? {
        let lines = String(decoding: head, as: UTF8.self).split(whereSeparator: \.isNewline)
        guard let status = lines.first?.split(separator: " ").dropFirst().first.flatMap({ Int($0) }), (200..<600).contains(status) else {
            return nil
        }
        let pairs = lines.dropFirst().map { $0.split(separator: ": ", maxSplits: 1) }.filter { $0.count == 2 }
        return (status, Dictionary(pairs.map { ($0[0].lowercased(), String($0[1])) }) { $1 })
    }
}
