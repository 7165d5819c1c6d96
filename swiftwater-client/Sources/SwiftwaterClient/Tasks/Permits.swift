#if NIO
import Synchronization

/// A fair semaphore whose waiters honour deadlines and cancellation.
final class Permits: Sendable {
    /// A waiter sleeps until its deadline; cancelling the sleep wakes it.
    private typealias Sleep = Task<Void, any Error>

    private static let waiterLimit = 10_000
    private let state: Mutex<(free: Int, waiters: [Sleep])>

    init(_ count: Int) { state = Mutex((count, [])) }

    func acquire(until deadline: Instant) async throws {
        let sleep: Sleep? = try state.withLock { state in
            guard state.free == 0 else {
                state.free -= 1
                return nil
            }
            guard state.waiters.count < Self.waiterLimit else {
                throw SwiftwaterError(.resourceExhausted, "\(Self.waiterLimit) calls are waiting in this client already")
            }
            state.waiters.append(Task { try await Task.sleep(until: deadline) })
            return state.waiters.last
        }
        guard let sleep else { return }
        _ = await withTaskCancellationHandler(operation: { await sleep.result }, onCancel: { sleep.cancel() })
        try state.withLock { state in
            // A waiter that has left the queue was given a permit.
            guard let place = state.waiters.firstIndex(of: sleep) else { return }
            state.waiters.remove(at: place)
            try Task.checkCancellation()
            throw SwiftwaterError(.unavailable, "the call timed out behind earlier calls")
        }
    }

    func release() {
        let next: Sleep? = state.withLock { state in
            guard state.waiters.isEmpty else { return state.waiters.removeFirst() }
            state.free += 1
            return nil
        }
        next?.cancel()
    }
}
#endif
