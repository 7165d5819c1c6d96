import Base
import EventLoop
import Glibc
import Synchronization

/// Ctrl-C and its like, as calls: these signals end nothing by themselves from `init` to `end`.
package struct Interrupts {
    private let thread = LoopThread(name: "signals")

    private static let received = Atomic(0)

    /// How many signals this process has handled.
    package static var count: Int { received.load(ordering: .relaxed) }

    /// Signals that the caller ignores, as `nohup` does SIGHUP. They stay ignored, for children too. `main` reads this first.
    package static let ignoredAtStart = [SIGHUP, SIGINT, SIGQUIT, SIGPIPE, SIGTERM].filter { number in
        var action = sigaction()
        sigaction(number, nil, &action)
        return unsafeBitCast(action.__sigaction_handler.sa_handler, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    /// `handler` is called on a thread of its own.
    package init(_ signals: [Int32], _ handler: @escaping @Sendable (Int32) -> Void) {
        thread.start()
        let loop = thread.loop
        let isWatching = BlockingBox<Bool>()
        loop.perform {
            // The loop holds them until its thread stops.
            for signal in signals where !Self.ignoredAtStart.contains(signal) {
                _ = SignalWatcher(loop, signal: signal) {
                    Self.received.add(1, ordering: .relaxed)
                    handler(signal)
                }
            }
            isWatching.put(true)
        }
        _ = isWatching.take()
    }

    /// The signals do again what they do by default.
    package func end() { thread.stop() }
}
