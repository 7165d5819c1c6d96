#if NIO
#if ServiceLifecycle
import ServiceLifecycle

extension Swiftwater: Service {}
#endif

/// A client of one Swiftwater cluster. Make one and share it between tasks.
///
/// Its calls are those of ``KeyValueStore``, and work while ``run()`` runs. A call moves on to the next member when one fails, and a
/// repeated write is applied once: see <doc:Faults>.
public final class Swiftwater: KeyValueStore {
    public let asScope: Scope<Value>

    /// Makes a client without connecting. Throws ``SwiftwaterError/Code/invalidArgument`` for a setting that cannot work.
    ///
    /// - Parameters:
    ///   - endpoints: The members as `host:port`, `[IPv6]:port` or URLs, in the order in which to try them. Name all of them.
    ///   - options: Timeouts, TLS and the user.
    public init(endpoints: [String], options: Options = Options()) throws {
        let transport = try Transport(endpoints: endpoints, options: options)
        asScope = Scope(transport: transport, namespace: Namespace(prefix: "", coding: .stored), timeout: transport.options.timeout)
    }

    /// Keeps the connections until the task is cancelled or its `ServiceGroup` shuts down. A client runs once.
    ///
    /// Before it stops, the client waits up to two seconds for pending writes. It also cancels the work that holds its leases and locks,
    /// and waits up to five seconds for their release.
    ///
    /// List the client before the services that use it: a group stops its services in reverse order.
    public func run() async throws {
        try await transport.run { try await untilShutdown { try await pause(until: nil) } }
    }

    /// Runs the client for the duration of `body`. Neither cancellation nor a graceful shutdown stops it before `body` returns.
    public func run<Result>(_ body: (Swiftwater) async throws -> Result) async throws -> Result {
        try await transport.run { try await body(self) }
    }

    /// Makes a client, and runs it for the duration of `body`.
    public static func withClient<Result>(
        endpoints: [String], options: Options = Options(), _ body: (Swiftwater) async throws -> Result
    ) async throws -> Result {
        try await Swiftwater(endpoints: endpoints, options: options).run(body)
    }

    /// Replaces the password or token, as after a rotation. Later attempts use it, those of running watches and locks included.
    public func setUser(_ user: User?) throws {
        try user?.validate()
        transport.credentials.withLock { $0 = Transport.Credentials(user) }
    }
}

/// Runs the work of a service. Cancellation and graceful shutdown end it without an error.
func untilShutdown(_ work: @escaping @Sendable () async throws -> Void) async throws {
    do {
        #if ServiceLifecycle
        try await cancelWhenGracefulShutdown { try await work() }
        #else
        try await work()
        #endif
    } catch is CancellationError {}
}
#endif
