import GRPC
import HTTP

/// The operator's rules for HTTP: which hosts and foreign pages are allowed, and which listener serves which paths.
public struct WebAccess: Sendable {
    /// Replaces the check of the member's own names. `*` allows all.
    public var allowedHosts: [String]?
    /// etcd's clients may know a member by any name.
    public var skipsEtcdHostCheck = false
    /// Foreign pages that may use etcd's routes. `*` allows all, and `anonymous` all whose browser shows no certificate.
    public var allowedOrigins: [String] = []
    /// False leaves only probes and metrics.
    public var servesJSON = true
    public var hasPublicMetrics = false

    public init() {}

    func serves(_ path: String, isProbe: Bool, on role: ListenerRole) -> Bool {
        switch role {
        case .shared, .client, .clientHTTP: servesJSON || isProbe || Self.isMetrics(path)
        case .metrics: isProbe || path == "/metrics"
        case .clientGRPC: isProbe
        case .peer: path == "/version" || path == PeerMembers.path
        }
    }

    static func isMetrics(_ path: String) -> Bool { path == "/metrics" || path == "/debug/vars" }

    /// Whether the request must name this member as its host.
    ///
    /// After DNS rebinding, a page's POST has an `Origin`, but its GET has none. All of etcd's routes that touch keys take POST.
    func checksHost(of path: String, isProbe: Bool, from origin: Origin?, _ client: HTTPClient) -> Bool {
        guard allowedHosts == nil, client.role != .metrics else { return false }
        // The certificate defeats DNS rebinding, and browsers speak HTTP/2 only over TLS.
        if client.isSecure || client.isHTTP2 { return false }
        guard skipsEtcdHostCheck else { return true }
        if let origin { return permission(for: origin, toAsk: path, isProbe: isProbe, lendsCertificate: false) == nil }
        let isEtcdRoute = isProbe || Self.isMetrics(path) || ["/v2", "/v3"].contains(where: path.hasPrefix)
        return !isEtcdRoute && client.role != .peer
    }

    /// Over TLS the certificate already defeats DNS rebinding.
    func refusal(ofHostIn asked: Asked, from client: HTTPClient) -> Reply? {
        guard let allowedHosts, !allowedHosts.contains("*"), !client.isSecure, client.role != .metrics, client.role != .peer else {
            return nil
        }
        if let host = asked.head["host"].flatMap(Authority.init)?.host, allowedHosts.contains(host) { return nil }
        return .text(421, "the Host header is not among this member's allowed hosts\n")
    }

    /// The response fields that let a foreign page read the response; nil if it may not ask.
    ///
    /// A browser shows its certificate on behalf of any page, and without users that certificate is all that protects the keys.
    func permission(for origin: Origin?, toAsk path: String, isProbe: Bool, lendsCertificate: Bool) -> HTTPFields? {
        let origins = allowedOrigins.compactMap { $0 != "anonymous" ? $0 : lendsCertificate ? nil : "*" }
        guard let allowed = origins.first(where: { $0 == "*" || $0 == origin?.text }),
            isProbe || path == "/metrics" || EtcdRoute.prefixes.contains(where: path.hasPrefix)
        else { return nil }
        return [
            ("Access-Control-Allow-Origin", allowed), ("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE"),
            ("Access-Control-Allow-Headers", "accept, content-type, authorization"), ("Vary", "Origin"),
        ]
    }
}
