#if NIO
import Synchronization

#if ServiceLifecycle
import ServiceLifecycle

extension Swiftwater: Service {}
#endif

/// A client of one Swiftwater cluster. Make one and share it between tasks.
///
/// Calls work while ``run()`` runs. A call moves on to the next member when one fails, and a repeated write is applied once: see
/// <doc:Faults>.
public final class Swiftwater: Sendable {
    enum Phase { case new, running, stopped }

    /// The longest time for which a stopping client waits for its leases to be revoked.
    private static let stopTimeout = Duration.seconds(5)

    let options: Options
    let members: [Member]
    let telemetry: Telemetry
    let phase = Mutex(Phase.new)
    /// The position in `members` at which the next call starts.
    let preferred = Atomic(0)
    let session = Cached<Session>()
    let token = Cached<String?>()
    let leaseScopes = LeaseScopes()

    /// Makes a client without connecting. Throws ``SwiftwaterError/Code/invalidArgument`` for a setting that cannot work.
    ///
    /// - Parameters:
    ///   - endpoints: The members as `host:port`, `[IPv6]:port` or URLs, in the order in which to try them. Name all of them.
    ///   - options: Timeouts, TLS and the user.
    public init(endpoints: [String], options: Options = Options()) throws {
        guard !endpoints.isEmpty else { throw SwiftwaterError(.invalidArgument, "name at least one endpoint") }
        try options.validate()
        self.options = options
        let tls = try TLSLoader(options.tls)
        members = try endpoints.map { try Member(endpoint: $0, options: options, tls: tls) }
        telemetry = Telemetry(options: options)
    }

    /// Keeps the connections until the task is cancelled or its `ServiceGroup` shuts down. A client runs once.
    ///
    /// Before it stops, the client cancels the work that holds its leases and locks, and waits up to five seconds for their release.
    ///
    /// List the client before the services that use it: a group stops its services in reverse order.
    public func run() async throws {
        try phase.withLock { phase in
            guard phase == .new else { throw SwiftwaterError(.failedPrecondition, "run() was called twice") }
            phase = .running
        }
        try await untilShutdown { try await self.connect() }
    }

    /// Runs a client for the duration of `body`. A graceful shutdown does not stop the client before `body` returns.
    public static func withClient<Result>(
        endpoints: [String], options: Options = Options(), _ body: (Swiftwater) async throws -> Result
    ) async throws -> Result {
        let client = try Swiftwater(endpoints: endpoints, options: options)
        client.phase.withLock { $0 = .running }
        return try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await client.connect() }
            defer { group.cancelAll() }
            return try await body(client)
        }
    }

    private func connect() async throws {
        // The connections outlive this task's cancellation, because revoking the leases needs them.
        let (cancelled, cancel) = AsyncStream<Void>.makeStream()
        let connections = Task {
            try await supervised(by: members.map { member in { @Sendable in try await member.run() } }) { [self] in
                defer { phase.withLock { $0 = .stopped } }
                for await _ in cancelled {}
                try await leaseScopes.stop(until: .now + Self.stopTimeout)
            }
        }
        try await withTaskCancellationHandler(operation: { try await connections.value }, onCancel: { cancel.finish() })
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
