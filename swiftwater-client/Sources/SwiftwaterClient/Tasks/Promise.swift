#if NIO
import Synchronization

struct DeadlinePassed: Error {}

/// A result that one task waits for. The first outcome counts, be it a result, the waiter's cancellation or its deadline.
final class Promise<Success: Sendable>: Sendable {
    private let state = Mutex<(result: Result<Success, any Error>?, waiter: UnsafeContinuation<Success, any Error>?)>((nil, nil))

    /// Returns false if the promise has an outcome already.
    @discardableResult
    func resolve(_ result: Result<Success, any Error>) -> Bool {
        var waiter: UnsafeContinuation<Success, any Error>?
        let isFirst = state.withLock { state in
            guard state.result == nil else { return false }
            state.result = result
            waiter = state.waiter.take()
            return true
        }
        waiter?.resume(with: result)
        return isFirst
    }

    @discardableResult
    func succeed(_ value: Success) -> Bool { resolve(.success(value)) }

    @discardableResult
    func fail(_ error: any Error) -> Bool { resolve(.failure(error)) }

    /// Also throws `CancellationError` and `DeadlinePassed`.
    func value(until deadline: Instant? = nil) async throws -> Success {
        try await withTaskCancellationHandler {
            try await valueDespiteCancellation(until: deadline)
        } onCancel: {
            fail(CancellationError())
        }
    }

    func valueDespiteCancellation(until deadline: Instant? = nil) async throws -> Success {
        let alarm = deadline.map { Alarm(at: $0) { self.fail(DeadlinePassed()) } }
        defer { alarm?.cancel() }
        return try await withUnsafeThrowingContinuation { waiter in
            let known = state.withLock { state in
                if state.result == nil { state.waiter = waiter }
                return state.result
            }
            if let known { waiter.resume(with: known) }
        }
    }
}

/// Without a deadline, waits for cancellation.
func pause(until deadline: Instant?) async throws {
    do { try await Promise<Void>().value(until: deadline) } catch is DeadlinePassed {}
}

/// The tasks that wait for a change of some state, which the owner's lock protects.
struct Waiters {
    private var promises: [ObjectIdentifier: Promise<Void>] = [:]

    mutating func add() -> Promise<Void> {
        let promise = Promise<Void>()
        promises[ObjectIdentifier(promise)] = promise
        return promise
    }

    mutating func remove(_ promise: Promise<Void>) { promises[ObjectIdentifier(promise)] = nil }

    /// Wake the result outside the lock.
    mutating func takeAll() -> Waiters { exchange(&self, with: Waiters()) }

    func wake() { for promise in promises.values { promise.succeed(()) } }
}
#endif
