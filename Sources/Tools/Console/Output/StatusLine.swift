import Base
import EventLoop
import Glibc
import Synchronization

/// The terminal's last line, which shows progress. Nothing is drawn unless standard error is a terminal.
package enum StatusLine {
    private struct State {
        var isDrawn = false
        /// When `show` was last called: measured progress takes precedence over the moving bar.
        var shownAt = Instant.zero
        var mover: Task<Void, Never>?

        mutating func draw(_ line: String) {
            guard isVisible, isDrawn || !line.isEmpty else { return }
            isDrawn = !line.isEmpty
            _ = write([13] + Quoting.forTerminal(Array(line.utf8)) + Array("\u{1b}[K".utf8), to: STDERR_FILENO)
        }
    }

    package static let isVisible = isatty(STDERR_FILENO) == 1
    private static let state = Mutex(State())
    private static let delay = Interval.seconds(1)

    /// Replaces the line; an empty one removes it.
    @Sendable package static func show(_ line: String) {
        state.withLock { state in
            state.shownAt = Loop.now
            state.draw(line)
        }
    }

    /// Removes the line and stops the moving bar, before other output.
    package static func makeWay() {
        state.withLock { state in
            state.mover.take()?.cancel()
            state.draw("")
        }
    }

    /// Shows a moving bar whenever `work` has shown no progress for a second, until its first output.
    package static func during<T, E>(_ activity: String?, _ work: () throws(E) -> T) throws(E) -> T {
        guard isVisible, let activity else { return try work() }
        let began = Loop.now
        let mover = Task.detached {
            await sleep(delay)
            while !Task.isCancelled {
                state.withLock { state in
                    guard !Task.isCancelled, Loop.now >= state.shownAt + delay else { return }
                    state.draw(ProgressBar.moving(after: Loop.now - began) + activity)
                }
                await sleep(ProgressBar.pause)
            }
        }
        state.withLock { $0.mover = mover }
        defer { makeWay() }
        return try work()
    }
}
