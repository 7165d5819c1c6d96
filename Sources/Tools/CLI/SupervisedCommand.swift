import Base
import Client
import Console
import Dispatch
import Glibc
import Synchronization

/// The command of `lock`, `elect` or one job of `queue work`. Unless it exits by itself, all its descendants end with it.
final class SupervisedCommand: Sendable {
    struct Outcome {
        let ending: ChildProcess.Ending
        let hasStarted: Bool
        /// It was told to end, so even an exit code of 0 does not show that its work is done.
        let wasStopped: Bool
    }

    private let streams: CommandGuard.Streams?
    private let lease: TimedLease?
    private let earlierInterrupts = Interrupts.count
    private let isCancelled = Atomic(false)
    private let isGraceOver = Atomic(false)
    private let ending = Mutex<ChildProcess.Ending?>(nil)
    /// Signalled when the task is cancelled, the grace period is over, or the command or its guard has ended.
    private let news = DispatchSemaphore(value: 0)

    /// How long this process may take to notice a signal that it got together with the command.
    private static let signalDelay = DispatchTimeInterval.milliseconds(200)
    /// How often to look for the end of processes that have lost their guard, and at a lease that is running out.
    private static let shortestPause = Interval.milliseconds(20)
    /// The time from `stop` to SIGKILL.
    static let graceSeconds = 5

    /// With a `lease`, the processes get SIGTERM when it is nearly over, and SIGKILL before the cluster can let it expire.
    init(streams: CommandGuard.Streams? = nil, lease: TimedLease? = nil) {
        self.streams = streams
        self.lease = lease
    }

    /// Call it once. If the task is cancelled, it returns when every descendant has ended.
    func run(_ words: [Bytes], environment: [Bytes]) async throws(ToolError) -> Outcome {
        let result: Result<Outcome, ToolError> = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                detachThread {
                    continuation.resume(returning: Result { () throws(ToolError) in try self.runBlocking(words, environment) })
                }
            }
        } onCancel: {
            cancel()
        }
        return try result.get()
    }

    /// Like a cancellation, but a slow shutdown is not awaited: another holder or worker may be at work by now.
    func stop() {
        cancel()
        DispatchQueue(label: "grace").asyncAfter(deadline: .now() + .seconds(Self.graceSeconds)) { [self] in
            isGraceOver.store(true, ordering: .relaxed)
            news.signal()
        }
    }

    private func cancel() {
        isCancelled.store(true, ordering: .relaxed)
        news.signal()
    }

    private func runBlocking(_ words: [Bytes], _ environment: [Bytes]) throws(ToolError) -> Outcome {
        let child = try CommandGuard(words, environment: environment, streams: streams, killAfter: lease?.left) { [self] result in
            ending.withLock { $0 = $0 ?? result }
            news.signal()
        }
        defer { child.release() }
        var hasTerminated = false
        var wasStopped = false
        while true {
            let result = ending.withLock { $0 }
            if let result, !child.hasProcesses() || !hasTerminated && isNormalExit(result) {
                return Outcome(ending: result, hasStarted: child.commandID != nil, wasStopped: wasStopped)
            }
            if !hasTerminated, result != nil || isCancelled.load(ordering: .relaxed) || lease?.isNearlyOver == true {
                terminate(child, with: SIGTERM)
                hasTerminated = true
                wasStopped = result == nil
            } else if isGraceOver.exchange(false, ordering: .relaxed) {
                terminate(child, with: SIGKILL)
            } else {
                waitForNews(of: child)
            }
        }
    }

    private func waitForNews(of child: CommandGuard) {
        var pause = child.wasKilled ? Self.shortestPause : nil
        if let lease {
            child.kill(after: lease.left)
            // Timers stand still during a suspend, so a long lease is also checked every second.
            pause = pause ?? min(max(lease.left / 10, Self.shortestPause), .seconds(1))
        }
        _ = news.wait(timeout: pause.map { .now() + .nanoseconds(Int($0.nanoseconds)) } ?? .distantFuture)
    }

    private func terminate(_ child: CommandGuard, with signal: Int32) {
        // Without /proc, only the command itself is known.
        if !child.terminate(with: signal), let command = child.commandID, ending.withLock({ $0 == nil }) { kill(command, signal) }
    }

    /// Ctrl-C reaches the whole process group, so a command in ours may exit before this process has handled its own signal.
    private func isNormalExit(_ result: ChildProcess.Ending) -> Bool {
        guard case .exited = result else { return false }
        guard streams == nil else { return true }
        let deadline = DispatchTime.now() + Self.signalDelay
        while Interrupts.count == earlierInterrupts {
            if news.wait(timeout: deadline) == .timedOut { return true }
        }
        return false
    }
}

extension TimedLease {
    /// A lease is renewed after a third of its time, so this happens only in an outage.
    var isNearlyOver: Bool { left <= min(ttl / 5, .seconds(UInt64(SupervisedCommand.graceSeconds))) }
}
