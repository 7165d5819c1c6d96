#if NIO
import Synchronization

/// A supervisor that throws when its deadline passes.
final class Watchdog: Sendable {
    private let deadline: Mutex<Instant?>
    private let error: any Error

    init(deadline: Instant, error: any Error) {
        self.deadline = Mutex(deadline)
        self.error = error
    }

    private var hasExpired: Bool { deadline.withLock { Self.hasPassed($0) } }

    /// Nil suspends the watchdog. Throws if the deadline has passed, because `run` may have thrown already.
    func postpone(to instant: Instant?) throws {
        try deadline.withLock { deadline in
            if Self.hasPassed(deadline) { throw error }
            deadline = instant
        }
    }

    private static func hasPassed(_ deadline: Instant?) -> Bool { deadline.map { $0 <= .now } ?? false }

    func run() async throws {
        while !hasExpired { try await pause(until: deadline.withLock { $0 } ?? .now + .seconds(1)) }
        throw error
    }
}

/// Returns the result of `work`. If a supervisor throws first, cancels `work`, waits for it, and throws the supervisor's error.
func supervised<Result: Sendable>(
    by supervisors: [@Sendable () async throws -> Void], work: @escaping @Sendable () async throws -> Result
) async throws -> Result {
    try await withThrowingTaskGroup(of: Result?.self) { group in
        for supervisor in supervisors {
            group.addTask {
                // After cancellation `work` has the last word: it may have an unknown outcome to report.
                do { try await supervisor() } catch is CancellationError {}
                return nil
            }
        }
        group.addTask { .some(try await work()) }
        defer { group.cancelAll() }
        for try await case .some(let result) in group { return result }
        preconditionFailure("work neither returned nor threw")
    }
}
#endif
