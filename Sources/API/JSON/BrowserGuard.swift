import Base
import EventLoop
import HTTP
import Server
import Wire

/// Keeps the pages of other web sites away. A browser on this machine, or in this network, may
/// show any page; its scripts can send requests wherever the browser can. Programs that are no browsers pass: they could write
/// whatever header is looked at here.
final class BrowserGuard {
    /// Host names by which this member is reached, and addresses of pages that may speak to it: told at the start.
    private let known: KnownAddresses
    /// Nearly all requests have the same `Host`, which need not be parsed again.
    private var lastKnownHost: String?

    init(known: KnownAddresses) { self.known = known }

    /// Why a request is not answered; nil when it may be.
    func refusal(of asked: Asked, from origin: Origin?, isSecure: Bool, checksHost: Bool, report: () -> MemberReport?) -> Reply? {
        let field = asked.head["host"] ?? ""
        if origin == nil, !checksHost || field == lastKnownHost { return Self.isFetchedByAnotherPage(asked) ? .foreignPage : nil }
        // Two `Host` fields are joined with a comma, which no authority has (RFC 9112, section 3.2).
        guard !field.utf8.contains(UInt8(ascii: ",")), let host = Authority(field) else {
            return .text(400, "the request must have exactly one valid Host header\n")
        }
        if known.isName(host) { lastKnownHost = field }
        var known = known
        // What the members have announced is asked for only where it decides.
        if !known.isName(host) || origin.map({ !known.trusts($0, at: host) }) ?? false, let report = report() {
            known.add(report)
        }
        // A name that somebody else owns may resolve to this machine (DNS rebinding): to the browser our answers are then that
        // site's own.
        guard !checksHost || known.isName(host) else {
            let remedy = "use its address, or start it with --http-names \(host.host) (under the name etcd: SWIFTWATER_HTTP_NAMES)"
            return .text(421, "'\(host.host)' is not a name of this member: \(remedy)\n")
        }
        guard let origin else {
            return Self.isFetchedByAnotherPage(asked) ? .foreignPage : nil
        }
        // Anybody on the way can write a page that comes without TLS.
        let isSafe = !isSecure || origin.text.hasPrefix("https://")
        if isSafe, known.trusts(origin, at: host) { return nil }
        if asked.path == "/metrics" || EtcdRoute.prefixes.contains(where: asked.path.hasPrefix) {
            return .foreignPage(remedy: "--cors can allow a site to use etcd's routes")
        }
        guard isSafe else { return .foreignPage(remedy: "open the page with https://") }
        guard let address = origin.address else { return .foreignPage }
        let setting = "--http-names \(address) (under the name etcd: SWIFTWATER_HTTP_NAMES)"
        return .foreignPage(remedy: "if \(origin.text) is your proxy for this member, start the member with \(setting)")
    }

    /// Images, scripts and frames name no origin, but browsers say where they are wanted (Fetch Metadata, W3C). A link to the
    /// dashboard or the metrics may stand anywhere. Not one to a key: the page that opens it could tell whether the key exists.
    private static func isFetchedByAnotherPage(_ asked: Asked) -> Bool {
        guard let site = asked.head["sec-fetch-site"] else { return false }
        let isLink =
            asked.head["sec-fetch-mode"] == "navigate" && asked.head["sec-fetch-dest"] ?? "document" == "document"
            && ["/", "/metrics"].contains(asked.path)
        // A prefetch that a page has asked for names no site.
        let isPrefetch = site == "none" && asked.head["sec-purpose"] != nil
        return (site == "cross-site" || site == "same-site" || isPrefetch) && !isLink
    }
}

/// HOST or HOST:PORT, as a browser writes it.
struct Authority: Equatable, Sendable {
    var host: String
    /// Nil: the scheme's own, which browsers leave out.
    var port: UInt16?

    init?(_ text: String) {
        // A name has at most 255 bytes (RFC 1035, 2.3.4), and the port six.
        guard text.utf8.count <= 261 else { return nil }
        let hasPort = text.lastIndex(of: ":").map { !text[$0...].contains("]") } ?? false
        guard let address = HostPort(hasPort ? text : "\(text):0"), !hasPort || address.port > 0 else { return nil }
        host = address.host.lowercased()
        port = hasPort && address.port != 80 ? address.port : nil
    }

    /// Whether the host is this machine's own, which looks different from elsewhere.
    var isLoopback: Bool { host == "localhost" || host == "::1" || host.hasPrefix("127.") && isAddress }

    /// A number, not a name: nobody can make it lead elsewhere.
    var isAddress: Bool { SocketAddress(numeric: host, port: 0) != nil }
}

/// Where the page comes from whose script asks; programs that are no browsers name none.
struct Origin: Sendable {
    let text: String
    /// Nil when the page comes from no web server: a file, a sandboxed frame.
    let authority: Authority?

    init(_ text: String) {
        self.text = text
        let scheme = ["http://", "https://"].first(where: text.hasPrefix)
        authority = scheme.flatMap { Authority(String(text.dropFirst($0.count))) }
    }

    /// With its port, as `--http-names` needs it.
    var address: HostPort? { authority.map { HostPort(host: $0.host, port: $0.port ?? (text.hasPrefix("https://") ? 443 : 80)) } }

    /// The response fields that let this page read the response (CORS).
    var permission: HTTPFields {
        [
            ("Access-Control-Allow-Origin", text), ("Access-Control-Allow-Methods", "GET, POST"),
            ("Access-Control-Allow-Headers", "Authorization, Content-Type"), ("Access-Control-Max-Age", "600"),
            ("Access-Control-Allow-Credentials", "true"), ("Vary", "Origin"),
        ]
    }
}

/// Where this cluster's pages are served, as far as a member knows.
struct KnownAddresses: Sendable {
    private var addresses: [Authority] = []
    /// Hosts that were named without a port. Their ports 80 and 443 may belong to another program.
    private var aliases: [String] = []

    init(_ names: [String]) {
        for name in names {
            guard let address = Authority(name) else { continue }
            if address.port != nil || name.hasSuffix(":80") { addresses.append(address) } else { aliases.append(address.host) }
        }
    }

    /// What the member announces, and what the others have announced to it.
    mutating func add(_ report: MemberReport) {
        let texts: [String?] = [report.httpAddress, report.status.address] + report.peers.flatMap { [$0.httpAddress, $0.address] }
        addresses += texts.compactMap { $0.flatMap(Authority.init) }
    }

    /// Whether a request for this host is one for a member. The port is not looked at: it may have been forwarded.
    func isName(_ authority: Authority) -> Bool {
        authority.isAddress || authority.isLoopback || aliases.contains(authority.host) || addresses.contains { $0.host == authority.host }
    }

    /// Whether a page from `origin` may ask the gateway that it knows as `host`: it was served there itself, or by another member.
    /// A port of another program is another origin, also on the same machine.
    func trusts(_ origin: Origin, at host: Authority) -> Bool {
        guard let page = origin.authority else { return false }
        return page == host
            || addresses.contains { address in
                guard address.port == page.port ?? (origin.text.hasPrefix("https://") ? 443 : nil) else { return false }
                // An address on the loopback is announced as such, and reached from elsewhere by the machine's own.
                return address.host == page.host || address.isLoopback && (page.host == "localhost" || page.host == host.host)
            }
    }
}

extension Reply {
    fileprivate static let foreignPage = Reply.text(403, "cross-origin requests are not allowed\n")

    fileprivate static func foreignPage(remedy: String) -> Reply { .text(403, "cross-origin requests are not allowed; \(remedy)\n") }
}
