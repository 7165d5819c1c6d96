import Base
import EventLoop

/// Ctrl-C and its like, as calls: these signals end nothing by themselves from `init` to `end`.
package struct Interrupts {
    private let thread = LoopThread(name: "signals")

    /// `handler` is called on a thread of its own.
    package init(_ signals: [Int32], _ handler: @escaping @Sendable (Int32) -> Void) {
        thread.start()
        let loop = thread.loop
        let isWatching = BlockingBox<Bool>()
        loop.perform {
            // The loop holds them until its thread stops.
            for signal in signals { _ = SignalWatcher(loop, signal: signal) { handler(signal) } }
            isWatching.put(true)
        }
        _ = isWatching.take()
    }

    /// The signals do again what they do by default.
    package func end() { thread.stop() }
}
