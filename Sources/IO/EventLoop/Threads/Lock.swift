import Base
import CUV
import Glibc

/// A plain mutual exclusion for what several threads share. pthread's own, so that ThreadSanitizer sees it.
///
/// Nobody runs foreign code while holding one.
public final class Lock: @unchecked Sendable {
    @usableFromInline let mutex: UnsafeMutablePointer<pthread_mutex_t>

    public init() {
        mutex = .allocate(capacity: 1)
        let failure = pthread_mutex_init(mutex, nil)
        precondition(failure == 0, "pthread_mutex_init: \(failure)")
    }

    deinit {
        pthread_mutex_destroy(mutex)
        mutex.deallocate()
    }

    @inlinable @inline(__always)
    public func locked<R>(_ body: () -> R) -> R {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        return body()
    }

    /// Waits for `condition`, letting go of the lock meanwhile; call it inside `locked`.
    @usableFromInline
    func wait(for condition: Condition) {
        pthread_cond_wait(condition.raw, mutex)
    }

    /// The same, but no longer than until `deadline` on the monotonic clock.
    func wait(for condition: Condition, until deadline: Instant) {
        var time = timespec()
        time.tv_sec = Int(deadline.nanoseconds / 1_000_000_000)
        time.tv_nsec = Int(deadline.nanoseconds % 1_000_000_000)
        pthread_cond_timedwait(condition.raw, mutex, &time)
    }
}

/// What a thread waits for under a `Lock`.
@usableFromInline
final class Condition: @unchecked Sendable {
    fileprivate let raw: UnsafeMutablePointer<pthread_cond_t>

    @usableFromInline
    init() {
        raw = .allocate(capacity: 1)
        var attributes = pthread_condattr_t()
        pthread_condattr_init(&attributes)
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        let failure = pthread_cond_init(raw, &attributes)
        pthread_condattr_destroy(&attributes)
        precondition(failure == 0, "pthread_cond_init: \(failure)")
    }

    deinit {
        pthread_cond_destroy(raw)
        raw.deallocate()
    }

    @usableFromInline func signal() { pthread_cond_signal(raw) }
}

/// Wakes one thread with two system calls. A `Condition` takes three, as its waiter leaves the lock marked as contended.
@usableFromInline
final class Semaphore: @unchecked Sendable {
    private let raw = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    @usableFromInline init() { sem_init(raw, 0, 0) }

    deinit {
        sem_destroy(raw)
        raw.deallocate()
    }

    @usableFromInline func signal() { sem_post(raw) }
    /// Only a signal handler can make `sem_wait` fail.
    @usableFromInline func wait() { while sem_wait(raw) != 0 {} }
}
