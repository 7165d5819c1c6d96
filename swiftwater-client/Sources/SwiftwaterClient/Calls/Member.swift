#if NIO
import GRPCNIOTransportHTTP2Posix
import NIOCore
import Synchronization

/// One endpoint, and the connection that new attempts use.
final class Member: Sendable {
    /// Limits the rate of new connections in an outage.
    private static let shortestConnection = Duration.milliseconds(250)

    let endpoint: String
    let host: String
    let port: Int
    /// Keeps the log at one line for each outage.
    let isFailing = Atomic(false)
    let hasAnswered = Atomic(false)
    private let options: Swiftwater.Options
    private let tls: TLSLoader
    private let target: any ResolvableTarget & Sendable
    private let current: Mutex<Connection>
    private let transports = AsyncStream<@Sendable () async throws -> Void>.makeStream()

    var connection: Connection {
        let last = current.withLock { $0 }
        guard options.tls != nil, last.state.disconnects.load(ordering: .relaxed) > 0 else { return last }
        replace(last)
        return current.withLock { $0 }
    }

    init(endpoint: String, options: Swiftwater.Options, tls: TLSLoader) throws {
        guard !endpoint.contains("@") else {
            throw SwiftwaterError(.invalidArgument, "an endpoint contains a user or a password; set options.user instead")
        }
        guard options.tls != nil || !endpoint.lowercased().hasPrefix("https://") else {
            throw SwiftwaterError(.invalidArgument, "the endpoint '\(endpoint)' requires TLS; set options.tls")
        }
        self.endpoint = endpoint
        self.options = options
        self.tls = tls
        (host, port) = try Self.parse(endpoint)
        target = Self.target(host: host, port: port)
        let first = try Connection(to: target, after: nil, options: options, tls: tls)
        current = Mutex(first)
        transports.continuation.yield(first.run)
    }

    /// Runs the connections until the task is cancelled.
    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for await transport in transports.stream { group.addTask { try await transport() } }
        }
    }

    /// Gives later attempts a new connection. It resolves a name again, and a load balancer may pass it to another member.
    /// Calls on the old connection go on.
    func replace(_ failed: Connection) {
        current.withLock { current in
            guard current === failed, failed.created + Self.shortestConnection <= .now else { return }
            // If custom TLS settings name files that are unreadable by now, the old connection keeps reconnecting with what it has read.
            guard let next = try? Connection(to: target, after: failed, options: options, tls: tls) else { return }
            current = next
            transports.continuation.yield(next.run)
        }
    }

    private static func parse(_ endpoint: String) throws -> (host: String, port: Int) {
        guard let parts = endpoint.wholeMatch(of: #/(?i:https?://)?(?:\[(.+)\]|([\w.-]+)):(\d+)/?/#),
            let host = (parts.1 ?? parts.2).map(String.init),
            let port = Int(parts.3), (1...65535).contains(port)
        else { throw SwiftwaterError(.invalidArgument, "the endpoint '\(endpoint)' is not one host:port or [IPv6]:port") }
        return (host, port)
    }

    private static func target(host: String, port: Int) -> any ResolvableTarget & Sendable {
        // A DNS target would put an IP address into TLS's server name, which RFC 6066 forbids.
        switch try? NIOCore.SocketAddress(ipAddress: host, port: port) {
        case .v4: return ResolvableTargets.IPv4.ipv4(address: host, port: port)
        case .v6: return ResolvableTargets.IPv6.ipv6(address: host, port: port)
        default: return ResolvableTargets.DNS(host: host, port: port)
        }
    }
}
#endif
