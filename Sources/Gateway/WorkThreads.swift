import NIOPosix

/// Threads on which requests are read and answers written. JSON of some megabytes takes seconds of a processor, and Swift's own
/// threads are as few as there are processors: on those, probes would wait for it.
final class WorkThreads: TaskExecutor {
    private let pool: NIOThreadPool

    init(_ count: Int) {
        pool = NIOThreadPool(numberOfThreads: count)
        pool.start()
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pool.submit { _ in job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
