import Base
import Glibc

/// One piece of blocking work on a thread of its own. It needs no loop, and runs to its end even if nobody waits.
public final class ThreadTask<Value: Sendable>: @unchecked Sendable {
    private let lock = Lock()
    private let hasEnded = Condition()
    /// Guarded by `lock`.
    private var result: Value?

    public init(name: String, _ work: @escaping @Sendable () -> Value) {
        let thread = startThread(name: name) { [self] in
            let value = work()
            lock.locked {
                result = .some(value)
                hasEnded.signal()
            }
        }
        pthread_detach(thread)
    }

    /// Blocks until the work has ended; nil if `deadline` comes first. Only one thread may wait.
    public func wait(until deadline: Instant) -> Value? {
        lock.locked {
            while result == nil, Loop.now < deadline { lock.wait(for: hasEnded, until: deadline) }
            return result
        }
    }
}
