#if NIO
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import NIOCore
import Synchronization

/// The connection to one member.
final class Member: Sendable {
    let endpoint: String
    let grpc: GRPCClient<HTTP2ClientTransport.Posix>
    /// Keeps the log at one line for each outage.
    let isFailing = Atomic(false)

    init(endpoint: String, options: Swiftwater.Options) throws {
        guard options.tls != nil || !endpoint.lowercased().hasPrefix("https://") else {
            throw SwiftwaterError(.invalidArgument, "the endpoint '\(endpoint)' requires TLS; set options.tls")
        }
        self.endpoint = endpoint
        let config = HTTP2ClientTransport.Posix.Config.defaults {
            // In transport 2.9, pings stop for good on an idle connection unless they are allowed without calls. Each ping also restarts
            // the timeout, so the interval must be the longer one.
            $0.connection.keepalive = .init(time: options.attemptTimeout * 1.5, timeout: options.attemptTimeout, allowWithoutCalls: true)
            // gRPC's default would leave a restarted member unused for up to two minutes.
            $0.backoff = .init(initial: .milliseconds(50), max: .seconds(1), multiplier: 1.6, jitter: 0.2)
        }
        let security = options.tls?.security ?? .plaintext
        grpc = GRPCClient(transport: try .http2NIOPosix(target: Self.target(endpoint), transportSecurity: security, config: config))
    }

    private static func target(_ endpoint: String) throws -> any ResolvableTarget {
        guard let parts = endpoint.wholeMatch(of: #/(?i:https?://)?(?:\[(.+)\]|([\w.-]+)):(\d+)/?/#),
            let host = (parts.1 ?? parts.2).map(String.init),
            let port = Int(parts.3), (1...65535).contains(port)
        else { throw SwiftwaterError(.invalidArgument, "the endpoint '\(endpoint)' is not host:port") }
        // A DNS target would put an IP address into TLS's server name, which RFC 6066 forbids.
        switch try? NIOCore.SocketAddress(ipAddress: host, port: port) {
        case .v4: return .ipv4(address: host, port: port)
        case .v6: return .ipv6(address: host, port: port)
        default: return .dns(host: host, port: port)
        }
    }
}
#endif
