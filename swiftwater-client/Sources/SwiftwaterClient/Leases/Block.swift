#if NIO
import Synchronization

/// The caller's closure inside one call of `withLease` or `withLock`.
///
/// It runs in a child task, so that the loss of its lease cancels the closure and not the caller's task.
final class Block: Sendable {
    /// The closure and its result. The child task uses them only while the caller waits for it, and in the caller's isolation.
    private final class Work<Success>: @unchecked Sendable {
        var body: (() async throws -> Success)?
        var result: Result<Success, any Error> = .failure(CancellationError())

        func run(isolation: isolated (any Actor)?) async {
            if let body { result = await outcome(of: body) }
        }
    }

    /// Invariant: `task` is set only while that task runs.
    private struct Child: @unchecked Sendable {
        var task: UnsafeCurrentTask?
    }

    @TaskLocal private static var current: Block?

    private let lease: KeptLease
    private let lock: Key?
    private let parent = Block.current
    /// The parent's closure awaits this one directly, and not through a task that it has started.
    private let isAwaitedByParent = Block.current?.isCurrentTask ?? false
    private let child = Mutex(Child())

    /// `lock` is the name of the lock that the lease holds, with its prefix.
    init(under lease: KeptLease, lock: Key? = nil) {
        self.lease = lease
        self.lock = lock
    }

    private var isCurrentTask: Bool { withUnsafeCurrentTask { current in child.withLock { $0.task == current } } }

    /// Like `Task.checkCancellation`, but first cancels the enclosing closures whose leases have expired. Timers fire late in a paused
    /// process, so this reads the clock.
    static func checkCancellation() throws {
        var block = current
        while let enclosing = block {
            enclosing.lease.checkExpiry()
            block = enclosing.parent
        }
        try Task.checkCancellation()
    }

    /// Nil unless an enclosing closure holds this lock. True if that closure is certain to wait for the calling code.
    static func awaitsCaller(holding lock: Key, of transport: Transport) -> Bool? {
        var block = current
        var awaits = block?.isCurrentTask ?? false
        while let enclosing = block {
            if enclosing.lock == lock, enclosing.lease.transport === transport, !enclosing.lease.isLost { return awaits }
            awaits = awaits && enclosing.isAwaitedByParent
            block = enclosing.parent
        }
        return nil
    }

    /// Throws the lease's error instead of the closure's outcome if the lease was lost meanwhile, or the client is stopping.
    func run<Success>(isolation: isolated (any Actor)?, _ body: () async throws -> Success) async throws -> Success {
        let work = Work<Success>()
        await withoutActuallyEscaping(body) { body in
            work.body = body
            await runChild { await work.run(isolation: isolation) }
            work.body = nil
        }
        try lease.check()
        return try work.result.get()
    }

    private func runChild(_ work: @escaping @Sendable () async -> Void) async {
        await withDiscardingTaskGroup { group in
            group.addTask { [self] in
                withUnsafeCurrentTask { task in
                    let running = Child(task: task)
                    child.withLock { $0 = running }
                }
                lease.onInterruption { [self] _ in child.withLock { $0.task?.cancel() } }
                if !Task.isCancelled, !lease.isLost { await Self.$current.withValue(self) { await work() } }
                lease.onInterruption(nil)
                child.withLock { $0.task = nil }
            }
        }
    }
}
#endif
