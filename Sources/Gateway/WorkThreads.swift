import NIOPosix

/// Threads on which requests are read and answers written. JSON of some megabytes takes seconds of a processor, and Swift's own
/// threads are as few as there are processors: on those, probes would wait for it.
final class WorkThreads: TaskExecutor {
    private let pool: NIOThreadPool

    init(_ count: Int) {
        pool = NIOThreadPool(numberOfThreads: count)
        pool.start()
    }

    /// An answer of 64 MiB takes seconds to become JSON. Other requests must not wait behind it.
    private static let forLongAnswers = WorkThreads(1)

    static func encode<Encoded: Sendable>(isLong: Bool, _ body: () throws -> Encoded) async rethrows -> Encoded {
        try await withTaskExecutorPreference(isLong ? forLongAnswers : nil) { try body() }
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pool.submit { _ in job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
