/// Whom a listener serves.
public enum ListenerRole: Sendable {
    /// Clients and peers, told apart by their certificates.
    case shared
    case client
    /// gRPC and probes, when HTTP has listeners of its own.
    case clientGRPC
    case clientHTTP
    case peer
    case metrics

    /// Peers must not wait behind clients, and HTTP/1.1 is served on the server's loop.
    var usesIOThreads: Bool { self == .shared || self == .client || self == .clientGRPC }

    /// Why a method cannot be called here, by anybody.
    func refusal(of policy: MethodPolicy) -> Status? {
        switch self {
        case .shared: nil
        case .client, .clientGRPC:
            policy.access == .member ? Status(.permissionDenied, "this address serves only clients: use the member's peer address") : nil
        case .peer:
            policy.access != .client || policy.isAlsoForPeers ? nil : .peersOnly
        case .clientHTTP, .metrics: Status(.permissionDenied, "this address serves only HTTP: use the member's client address")
        }
    }
}

extension Status {
    public static let peersOnly = Status(.permissionDenied, "this address serves only peers: use the member's client address")
}
