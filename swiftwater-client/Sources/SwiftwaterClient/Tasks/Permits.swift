#if NIO
import NIOCore
import Synchronization

/// A fair semaphore whose waiters honour deadlines and cancellation.
final class Permits: Sendable {
    private let state: Mutex<(free: Int, waiters: CircularBuffer<Promise<Void>>)>

    init(_ count: Int) { state = Mutex((count, CircularBuffer())) }

    func acquire(until deadline: Instant) async throws {
        let turn: Promise<Void>? = state.withLock { state in
            guard state.free == 0 else {
                state.free -= 1
                return nil
            }
            state.waiters.append(Promise())
            return state.waiters.last
        }
        do {
            try await turn?.value(until: deadline)
        } catch is DeadlinePassed {
            throw SwiftwaterError(.unavailable, "the call timed out behind earlier calls")
        }
    }

    func release() {
        while true {
            let next: Promise<Void>? = state.withLock { state in
                if state.waiters.isEmpty { state.free += 1 }
                return state.waiters.popFirst()
            }
            // A waiter that has given up refuses the permit.
            guard let next, !next.succeed(()) else { return }
        }
    }
}
#endif
