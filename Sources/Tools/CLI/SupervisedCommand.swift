import Base
import Console
import Dispatch
import Glibc
import Synchronization

/// The command of `lock` or `elect`. Unless it exits by itself, all its descendants end with it.
final class SupervisedCommand: Sendable {
    private let descendants = Descendants()
    private let earlierInterrupts = Interrupts.count
    private let isCancelled = Atomic(false)
    private let isGraceOver = Atomic(false)
    private let ending = Mutex<ChildProcess.Ending?>(nil)
    /// Signalled when the task is cancelled, the grace period is over, or a child has ended.
    private let news = DispatchSemaphore(value: 0)

    /// How long this process may take to notice a signal that it got together with the command.
    private static let signalDelay = DispatchTimeInterval.milliseconds(200)
    /// The time from the loss of the lock to SIGKILL.
    static let graceSeconds = 5

    /// Call it once. If the task is cancelled, it returns when every descendant has ended.
    func run(_ words: [Bytes], environment: [Bytes]) async throws(ToolError) -> ChildProcess.Ending {
        Descendants.adoptOrphans(true)
        defer { Descendants.adoptOrphans(false) }
        let childSignals = Interrupts([SIGCHLD]) { [news] _ in news.signal() }
        defer { childSignals.end() }
        let child = try CommandGuard(words, environment: environment) { [self] result in
            ending.withLock { $0 = $0 ?? result }
            news.signal()
        }
        // Daemons that a normal exit leaves behind outlive this process.
        defer { child.process.signal(SIGKILL) }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                DispatchQueue(label: "supervisor").async { continuation.resume(returning: self.supervise(child)) }
            }
        } onCancel: {
            isCancelled.store(true, ordering: .relaxed)
            news.signal()
        }
    }

    /// Another holder may be at work by now, so a slow shutdown is no longer awaited.
    func lockWasLost() {
        DispatchQueue(label: "grace").asyncAfter(deadline: .now() + .seconds(Self.graceSeconds)) { [self] in
            isGraceOver.store(true, ordering: .relaxed)
            news.signal()
        }
    }

    private func supervise(_ child: CommandGuard) -> ChildProcess.Ending {
        var hasTerminated = false
        while true {
            let result = ending.withLock { $0 }
            let hasDescendants = descendants.reapOrphans(except: child.process.isRunning ? child.process.id : nil)
            if let result, !hasDescendants { return result }
            if !hasTerminated, result != nil || isCancelled.load(ordering: .relaxed) {
                if let result, isNormalExit(result) { return result }
                terminate(child, with: SIGTERM)
                hasTerminated = true
            } else if isGraceOver.exchange(false, ordering: .relaxed) {
                terminate(child, with: SIGKILL)
            } else {
                news.wait()
            }
        }
    }

    private func terminate(_ child: CommandGuard, with signal: Int32) {
        let reached = descendants.terminate(with: signal, sparing: child.process.id)
        // Without /proc, only the command itself is known.
        if reached.isEmpty, let command = child.commandID, ending.withLock({ $0 == nil }) { kill(command, signal) }
    }

    /// Ctrl-C reaches the whole process group, so the command may exit before this process has handled its own signal.
    private func isNormalExit(_ result: ChildProcess.Ending) -> Bool {
        guard case .exited = result else { return false }
        let deadline = DispatchTime.now() + Self.signalDelay
        while Interrupts.count == earlierInterrupts {
            if news.wait(timeout: deadline) == .timedOut { return true }
        }
        return false
    }
}
