#if NIO
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import GRPCProtobuf
import NIOCore
import SwiftProtobuf
import Synchronization

/// A gRPC client for one endpoint. It closes when neither its member nor an attempt refers to it any more.
final class Connection: Sendable {
    /// The part that the transport shares. A reference to the connection itself would keep it open.
    final class State: Sendable {
        let unaryCalls = Atomic(0)
        /// Counts the TCP connections that have ended. gRPC opens the next one by itself, with the same certificates.
        let disconnects = Atomic(0)
        /// The member does not know KV.Gather, or a proxy does not admit it.
        let refusesGather = Atomic(false)
        /// The address that the connection tries first, if the endpoint is a name.
        let address: Mutex<String?>
        let addressCount = Atomic(1)

        init(address: String?) { self.address = Mutex(address) }
    }

    /// Above the largest answer, 16 MiB: refusing an answer would hide that a write was applied.
    private static let messageLimit = 32 << 20

    let lanes = Lane.Kind.allCases.map(Lane.init)
    private let grpc: GRPCClient<HTTP2ClientTransport.Posix>
    let state: State
    let tlsFindings: TLSFindings
    let created = Instant.now
    private let lifetime = AsyncStream<Void>.makeStream()

    init(to target: any ResolvableTarget, after previous: Connection?, options: Swiftwater.Options, tls: TLSLoader) throws {
        let previousAddress = previous?.state.address.withLock { $0 }
        let state = State(address: previousAddress)
        let findings = previous?.tlsFindings ?? TLSFindings()
        let security = tls.current()
        let checkedName = security.checksNames ? (target as? ResolvableTargets.DNS)?.host : nil
        let config = HTTP2ClientTransport.Posix.Config.defaults {
            // Pings make an idle member speak, and SilenceHandler closes the connection if it does not. gRPC's own timeout would also
            // close a slow link, where a ping waits behind a large value.
            // In transport 2.9, pings stop for good on an idle connection unless they are allowed without calls.
            $0.connection.keepalive = .init(time: options.attemptTimeout * 1.5, timeout: .seconds(3600), allowWithoutCalls: true)
            $0.channelDebuggingCallbacks.onCreateTCPConnection = { channel in
                channel.eventLoop.makeCompletedFuture {
                    let timer = IdleStateHandler(readTimeout: TimeAmount(options.attemptTimeout * 2.5))
                    try channel.pipeline.syncOperations.addHandlers([timer, SilenceHandler(state)], position: .first)
                    try channel.pipeline.syncOperations.addTLSChecks(name: checkedName, findings: findings)
                }
            }
            // gRPC's default would leave a restarted member unused for up to two minutes.
            $0.backoff = .init(initial: .milliseconds(50), max: .seconds(1), multiplier: 1.6, jitter: 0.2)
        }
        var resolvers = NameResolverRegistry.defaults
        resolvers.removeFactory(ofType: NameResolvers.DNS.self)
        resolvers.registerFactory(RotatingResolver(previousAddress: previousAddress, state: state))
        self.state = state
        tlsFindings = findings
        grpc = GRPCClient(
            transport: try .http2NIOPosix(
                target: target, transportSecurity: security, config: config, resolverRegistry: resolvers,
                eventLoopGroup: LibraryThread.shared.loop))
    }

    deinit { lifetime.continuation.finish() }

    /// Runs the transport until the connection is released or the task is cancelled.
    var run: @Sendable () async throws -> Void {
        { [grpc, released = lifetime.stream] in
            try await supervised(by: [grpc.runConnections]) { for await _ in released {} }
        }
    }

    /// Makes one gRPC call. gRPC asks for the request only when it has a connection, so nothing is sent unless `request` returns.
    func exchange<Request, Response>(
        _ method: RPC.Method<Request, Response>, metadata: Metadata, request: @escaping @Sendable () throws -> Request,
        receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        var options = CallOptions.defaults
        options.maxRequestMessageBytes = Self.messageLimit
        options.maxResponseMessageBytes = Self.messageLimit
        let outgoing = StreamingClientRequest(of: Request.self, metadata: metadata) { try await $0.write(request()) }
        try await grpc.bidirectionalStreaming(
            request: outgoing, descriptor: method.descriptor, serializer: ProtobufSerializer<Request>(),
            deserializer: ProtobufDeserializer<Response>(), options: options
        ) { response in
            for try await part in try response.accepted.get().bodyParts {
                guard case .message(let message) = part else { return }
                try await receive(message)
            }
            throw RPCError(code: .unavailable, message: "the call ended without a status")
        }
    }

    /// Starts a call with one response on the library's thread. gRPC's own timeout would need one of Swift's threads.
    ///
    /// A long poll does not keep a silent connection open: its request is small, and the member answers pings meanwhile.
    @discardableResult
    func start<Request, Response>(
        _ method: RPC.Method<Request, Response>, metadata: Metadata, timeout: Duration, isLongPoll: Bool = false,
        request: @escaping @Sendable () throws -> Request, then finish: @escaping @Sendable (Result<Response, RPCError>) -> Void
    ) -> Task<Void, Never> {
        let alarm = Mutex<Alarm?>(nil)
        if !isLongPoll { state.unaryCalls.add(1, ordering: .relaxed) }
        let task = spawn {
            var metadata = metadata
            metadata.addString(timeout.asHeader, forKey: "grpc-timeout")
            let result = Mutex<Result<Response, RPCError>>(.failure(RPCError(code: .unknown, message: "the call ended without an answer")))
            do {
                try await self.exchange(method, metadata: metadata, request: request) { answer in result.withLock { $0 = .success(answer) }
                }
            } catch {
                result.withLock { $0 = .failure(Task.isCancelled ? .silence : RPCError(status: error)) }
            }
            alarm.withLock { $0 }?.cancel()
            if !isLongPoll { self.state.unaryCalls.subtract(1, ordering: .relaxed) }
            finish(result.withLock { $0 })
        }
        alarm.withLock { $0 = Alarm(at: .now + timeout) { task.cancel() } }
        return task
    }
}

extension RPCError {
    static let silence = RPCError(code: .deadlineExceeded, message: "the member is silent")

    init(status error: any Error) { self = error as? RPCError ?? RPCError(code: .unavailable, message: "\(error)") }
}

extension Duration {
    /// The header `grpc-timeout` takes at most eight digits.
    fileprivate var asHeader: String { self < .seconds(10_000) ? "\(asTimeToLive)m" : "\(components.seconds / 60)M" }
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
        state.disconnects.add(1, ordering: .relaxed)
        context.fireChannelInactive()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is IdleStateHandler.IdleStateEvent else { return context.fireUserInboundEventTriggered(event) }
        // A unary call may still be sending a large value, and has a deadline of its own.
        if state.unaryCalls.load(ordering: .relaxed) == 0 { context.close(promise: nil) }
    }
}
#endif
