#if NIO
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import NIOCore
import Synchronization

/// A gRPC client for one endpoint. It closes when neither its member nor an attempt refers to it any more.
final class Connection: Sendable {
    /// The part that the transport shares. A reference to the connection itself would keep it open.
    final class State: Sendable {
        let unaryCalls = Atomic(0)
        /// A TCP connection has ended. gRPC would open the next one with the same certificates.
        let hasDisconnected = Atomic(false)
        /// The address that the connection tries first, if the endpoint is a name.
        let address: Mutex<String?>
        let addressCount = Atomic(1)

        init(address: String?) { self.address = Mutex(address) }
    }

    let grpc: GRPCClient<HTTP2ClientTransport.Posix>
    let state: State
    let created = Instant.now
    private let lifetime = AsyncStream<Void>.makeStream()

    init(to target: any ResolvableTarget, after previous: Connection?, options: Swiftwater.Options, tls: TLSLoader) throws {
        let previousAddress = previous?.state.address.withLock { $0 }
        let state = State(address: previousAddress)
        let config = HTTP2ClientTransport.Posix.Config.defaults {
            // Pings make an idle member speak, and SilenceHandler closes the connection if it does not. gRPC's own timeout would also
            // close a slow link, where a ping waits behind a large value.
            // In transport 2.9, pings stop for good on an idle connection unless they are allowed without calls.
            $0.connection.keepalive = .init(time: options.attemptTimeout * 1.5, timeout: .seconds(3600), allowWithoutCalls: true)
            $0.channelDebuggingCallbacks.onCreateTCPConnection = { channel in
                channel.eventLoop.makeCompletedFuture {
                    let timer = IdleStateHandler(readTimeout: TimeAmount(options.attemptTimeout * 2.5))
                    try channel.pipeline.syncOperations.addHandlers([timer, SilenceHandler(state)], position: .first)
                }
            }
            // gRPC's default would leave a restarted member unused for up to two minutes.
            $0.backoff = .init(initial: .milliseconds(50), max: .seconds(1), multiplier: 1.6, jitter: 0.2)
        }
        var resolvers = NameResolverRegistry.defaults
        resolvers.removeFactory(ofType: NameResolvers.DNS.self)
        resolvers.registerFactory(RotatingResolver(previousAddress: previousAddress, state: state))
        let security = tls.current()
        self.state = state
        grpc = GRPCClient(
            transport: try .http2NIOPosix(target: target, transportSecurity: security, config: config, resolverRegistry: resolvers))
    }

    deinit { lifetime.continuation.finish() }

    /// Runs the transport until the connection is released or the task is cancelled.
    var run: @Sendable () async throws -> Void {
        { [grpc, released = lifetime.stream] in
            try await supervised(by: [grpc.runConnections]) { for await _ in released {} }
        }
    }
}

/// Resolves a name, and starts at the address after the previous connection's. gRPC alone would stay with a silent first address.
private struct RotatingResolver: NameResolverFactory {
    let previousAddress: String?
    let state: Connection.State

    func resolver(for target: ResolvableTargets.DNS) -> NameResolver {
        var resolver = NameResolvers.DNS().resolver(for: target)
        let rotated = resolver.names.map { result in
            var addresses = result.endpoints.flatMap(\.addresses)
            if let previousAddress {
                // A name server may shuffle its answers.
                addresses.sort { "\($0)" < "\($1)" }
                addresses = addresses.filter { "\($0)" > previousAddress } + addresses.filter { "\($0)" <= previousAddress }
            }
            state.address.withLock { $0 = addresses.first?.description }
            state.addressCount.store(Set(addresses).count, ordering: .relaxed)
            return NameResolutionResult(endpoints: [Endpoint(addresses: addresses)], serviceConfig: nil)
        }
        resolver.names = RPCAsyncSequence(wrapping: rotated)
        return resolver
    }
}

/// Closes a connection on which nothing arrives, so that its streams move on. Also records the end of a connection.
private final class SilenceHandler: ChannelInboundHandler {
    typealias InboundIn = NIOAny
    private let state: Connection.State

    init(_ state: Connection.State) { self.state = state }

    func channelInactive(context: ChannelHandlerContext) {
        state.hasDisconnected.store(true, ordering: .relaxed)
        context.fireChannelInactive()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is IdleStateHandler.IdleStateEvent else { return context.fireUserInboundEventTriggered(event) }
        // A unary call may still be sending a large value, and has a deadline of its own.
        if state.unaryCalls.load(ordering: .relaxed) == 0 { context.close(promise: nil) }
    }
}
#endif
