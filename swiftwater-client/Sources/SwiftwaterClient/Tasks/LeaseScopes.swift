#if NIO
import Synchronization

/// The running calls of `withLease`. A client that stops ends them first, so that they can still revoke their leases.
final class LeaseScopes: Sendable {
    private let state = Mutex<(isStopping: Bool, stops: Set<AsyncStream<Void>.Continuation>)>((false, []))

    /// Gives `body` a supervisor that throws when the client stops.
    func run<Result>(_ body: (_ awaitStop: @escaping @Sendable () async throws -> Void) async throws -> Result) async throws -> Result {
        let (stopped, stop) = AsyncStream<Void>.makeStream()
        try state.withLock { state in
            guard !state.isStopping else { throw SwiftwaterError.stopped }
            state.stops.insert(stop)
        }
        defer { state.withLock { _ = $0.stops.remove(stop) } }
        return try await body {
            for await _ in stopped {}
            try Task.checkCancellation()
            throw SwiftwaterError.stopped
        }
    }

    /// Returns when all scopes have ended, or at the deadline.
    func stop(until deadline: Instant) async throws {
        let stops = state.withLock { state in
            state.isStopping = true
            return state.stops
        }
        for stop in stops { stop.finish() }
        while .now < deadline, state.withLock({ !$0.stops.isEmpty }) { try await Task.sleep(for: .milliseconds(10)) }
    }
}
#endif
