#if NIO
import NIOCore
import NIOPosix

/// The thread that runs the connections, timers and renewals of all clients. It runs none of the application's code, so a holder that
/// occupies Swift's threads keeps its lock. Its tasks must wait with ``pause(until:)``: `Task.sleep` needs one of those threads.
final class LibraryThread: TaskExecutor {
    static let shared = LibraryThread()

    let loop: any EventLoop
    private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private init() { loop = group.next() }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// Starts a task on the library's thread, outside the caller's cancellation.
@discardableResult
func spawn(_ work: @escaping @Sendable @concurrent () async -> Void) -> Task<Void, Never> {
    Task.detached(executorPreference: LibraryThread.shared, operation: work)
}
#endif
