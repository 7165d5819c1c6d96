import Base
import Client
import Console
import EventLoop
import GRPC
import HTTP
import Wire

/// Decides which requests of a browser go on to the members (docs/internals/decisions/security.md). Confined to its loop.
///
/// The token is part of the path, because a cookie would also go to every other port of this machine. Each member has its own port,
/// because a browser opens only six connections to one, and the page holds a stream to every member.
final class Relay {
    struct Member: Sendable {
        let name: String
        let endpoint: Endpoint
    }

    private let loop: Loop
    private let client: Client
    private let allowsWrites: Bool
    private let root = "/" + (0..<32).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
    private var listeners: [(name: String, port: UInt16, server: GRPCServer)] = []

    init(_ loop: Loop, _ client: Client, allowsWrites: Bool) {
        (self.loop, self.client, self.allowsWrites) = (loop, client, allowsWrites)
    }

    /// Returns the page's address. `first` 0: any free ports.
    func serve(_ members: [Member], from first: UInt16) throws(NetworkError) -> String {
        for (place, member) in members.enumerated() {
            let (server, upstream) = (GRPCServer(loop: loop), Upstream(loop, member.endpoint, client))
            let http = HTTPServer(beside: server) { self.handle($0, upstream) }
            listeners.append((member.name, try http.listen(host: "127.0.0.1", port: first == 0 ? 0 : first + UInt16(place)), server))
        }
        return "http://127.0.0.1:\(listeners.first?.port ?? 0)\(root)/"
    }

    private func handle(_ call: HTTPCall, _ upstream: Upstream) {
        let head = call.head
        var fields: HTTPFields = [("Referrer-Policy", "no-referrer")]
        guard isOwn(head) else { return call.refuse(403, "requests from other sites are not allowed", fields) }
        // In constant time.
        guard head.target.utf8.count > root.utf8.count, zip(head.target.utf8, (root + "/").utf8).reduce(0, { $0 | ($1.0 ^ $1.1) }) == 0
        else {
            return call.refuse(403, "open the whole address that swiftwater dashboard printed", fields)
        }
        if let origin = head["origin"] {
            fields += [
                ("Access-Control-Allow-Origin", origin), ("Access-Control-Allow-Credentials", "true"), ("Access-Control-Max-Age", "600"),
                ("Access-Control-Allow-Headers", "Content-Type"), ("Vary", "Origin"),
            ]
        }
        let target = String(decoding: head.target.utf8.dropFirst(root.utf8.count), as: UTF8.self)
        if head.method == "OPTIONS" || target == "/relay.json" {
            return call.respond(
                200, .of([("read_only", !allowsWrites), ("ports", JSONText.of(listeners.map { ($0.name, Int($0.port)) }))]), fields)
        }
        let isRead =
            ["GET", "HEAD"].contains(head.method) || head.method == "POST" && MethodRules(path: target)?.reach == .readOnlyDashboard
        guard allowsWrites || isRead else {
            return call.refuse(403, "this dashboard is read-only: restart swiftwater dashboard with --allow-writes", fields)
        }
        call.readBody { [fields] body in
            guard case .success(let body) = body else { return call.refuse(413, "the request is too large", fields) }
            upstream.forward(call, to: target, body, adding: fields)
        }
    }

    /// A name of somebody else's may resolve to this machine. The port in `Host` may be that of a tunnel.
    private func isOwn(_ head: HTTPHead) -> Bool {
        guard let field = head["host"], let host = HostPort(field)?.host, ["127.0.0.1", "localhost"].contains(host) else { return false }
        guard let origin = head["origin"] else { return head["sec-fetch-site"] != "cross-site" || head["sec-fetch-dest"] == "document" }
        return origin == "http://\(field)" || listeners.contains { origin == "http://\(host):\($0.port)" }
    }
}

extension HTTPCall {
    fileprivate func respond(_ status: Int, _ json: JSONText, _ fields: HTTPFields) {
        let body = Bytes(utf8: json.text + "\n")
        respond(status, fields + [("Content-Type", "application/json"), ("Cache-Control", "no-store")], length: body.count, first: body)
        finish()
    }

    /// In the form of the members' own errors.
    func refuse(_ status: Int, _ message: String, _ fields: HTTPFields) { respond(status, .of([("message", message)]), fields) }
}
