import Base
import Console
import EventLoop

/// Runs the Kubernetes workload on the thread of its connections, so that no request changes threads.
@globalActor
actor BenchActor {
    static let shared = BenchActor()
    static var loop: Loop { thread.loop }

    private static let thread = {
        let thread = LoopThread(name: "bench")
        thread.start()
        return thread
    }()

    nonisolated var unownedExecutor: UnownedSerialExecutor { Self.loop.asUnownedSerialExecutor() }

    /// Returns at `deadline`, or within a tenth of a second after `isOver` becomes true.
    @BenchActor
    static func sleep(until deadline: Instant, or isOver: @BenchActor () -> Bool = { false }) async {
        while Loop.now < deadline, !isOver() {
            var timer: Timer?
            await withUnsafeContinuation { continuation in
                timer = Timer(loop) { continuation.resume() }
                timer?.start(at: min(deadline, Loop.now + .milliseconds(100)))
            }
            timer?.close()
        }
    }

    /// Calls `body` for each number below `count`, `width` at a time. Starts no more calls after one has thrown.
    @BenchActor
    static func forEach(below count: Int, width: Int, _ body: @escaping @BenchActor (Int) async throws -> Void) async throws {
        var next = 0
        var failure: (any Error)?
        let workers = (0..<min(width, count)).map { _ in
            Task { @BenchActor in
                while next < count, failure == nil {
                    next += 1
                    do { try await body(next - 1) } catch { failure = failure ?? error }
                }
            }
        }
        for worker in workers { await worker.value }
        if let failure { throw failure }
    }
}
