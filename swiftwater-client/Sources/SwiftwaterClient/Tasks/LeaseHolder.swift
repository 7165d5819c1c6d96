#if NIO
import Synchronization

/// The work inside one call of `withLease`. Timers fire late in a paused or busy process, so this reads the clock itself.
final class LeaseHolder: Sendable {
    @TaskLocal private static var enclosing: [LeaseHolder] = []

    let expiry: Watchdog
    private let hasEnded = Atomic(false)
    private let cancelWork = Mutex<(@Sendable () -> Void)?>(nil)

    init(expiry: Watchdog) { self.expiry = expiry }

    var isLost: Bool { hasEnded.load(ordering: .acquiring) || expiry.hasExpired }

    func markLost() { hasEnded.store(true, ordering: .releasing) }

    /// Like `Task.checkCancellation`, but first cancels the enclosing work whose lease has expired.
    static func checkCancellation() throws {
        for holder in enclosing where holder.expiry.hasExpired { holder.cancelWork.withLock { $0?() } }
        try Task.checkCancellation()
    }

    /// Runs `work` in a task of its own, because a child task has no handle by which to cancel it.
    func run<Result: Sendable>(_ work: @escaping @Sendable () async throws -> Result) async throws -> Result {
        try expiry.check()
        let task = cancelWork.withLock { cancel in
            let task = Self.$enclosing.withValue(Self.enclosing + [self]) { Task { try await work() } }
            cancel = { task.cancel() }
            return task
        }
        defer {
            markLost()
            cancelWork.withLock { $0 = nil }
        }
        return try await withTaskCancellationHandler(operation: { try await task.value }, onCancel: { task.cancel() })
    }
}
#endif
