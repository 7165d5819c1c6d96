import Base
import Dispatch
import Files
import Glibc
import Synchronization

package let outputIsTerminal = isatty(STDOUT_FILENO) == 1
/// The most that a value or a transaction may take.
let maxInputBytes = 64 << 20

private let firstOutputFailure = Mutex<ToolError?>(nil)
/// Why `writeAll` failed. A closed pipe is no failure: its reader has all that it wants.
package var outputFailure: ToolError? { firstOutputFailure.withLock { $0 } }

/// Writes all of it to standard output, escaped if that is a terminal. False when nobody reads it any more, or it cannot be written.
@Sendable package func writeAll(_ bytes: [UInt8]) -> Bool {
    StatusLine.makeWay()
    if write(outputIsTerminal ? Quoting.forTerminal(bytes) : bytes, to: STDOUT_FILENO) { return true }
    guard errno != EPIPE else { return false }
    let failure = ToolError("write", on: "standard output")
    firstOutputFailure.withLock { $0 = $0 ?? failure }
    return false
}

/// Writes to standard error. When even that fails, there is nobody left to tell.
package func writeErrors(_ text: String) {
    StatusLine.makeWay()
    _ = write(StatusLine.isVisible ? Quoting.forTerminal(Array(text.utf8)) : Array(text.utf8), to: STDERR_FILENO)
}

/// All of it; false, and errno, when that cannot be done.
package func write(_ bytes: [UInt8], to descriptor: Int32) -> Bool { File.write(bytes.span.bytes, to: descriptor) }

/// All of a value, byte for byte. Input over the limit is refused, never cut.
package func readInput(_ descriptor: Int32, named name: String) throws(UsageError) -> [UInt8] {
    let limit = maxInputBytes
    let bytes: [UInt8]
    do { bytes = try File.read(descriptor, upTo: limit + 1) } catch { throw UsageError("cannot read \(name): \(error)") }
    guard bytes.count <= limit else { throw UsageError("\(name) exceeds the request limit of \(limit >> 20) MiB") }
    return bytes
}

/// Runs a task and waits for it on this thread. The program's own thread is not the concurrency pool's: those have
/// their signals blocked, and a terminal needs a thread that Ctrl-Z reaches.
package func blocking<T: Sendable>(_ body: @escaping @Sendable () async -> T) -> T {
    blocking(within: nil, body)!
}

/// The same with a limit; nil, and the task is cancelled, when it takes longer.
package func blocking<T: Sendable>(within limit: Interval?, _ body: @escaping @Sendable () async -> T) -> T? {
    let box = BlockingBox<T>()
    let task = Task.detached { box.put(await body()) }
    let result = box.take(within: limit)
    if result == nil { task.cancel() }
    return result
}

/// A place for one value that a thread can wait for.
package final class BlockingBox<T: Sendable>: Sendable {
    private let value = Mutex<T?>(nil)
    private let semaphore = DispatchSemaphore(value: 0)

    package init() {}

    package func put(_ value: T) {
        self.value.withLock { $0 = value }
        semaphore.signal()
    }

    /// Nil when it takes longer than `limit`.
    package func take(within limit: Interval? = nil) -> T? {
        _ = semaphore.wait(timeout: limit.map { .now() + .nanoseconds(Int($0.nanoseconds)) } ?? .distantFuture)
        return value.withLock { $0 }
    }
}

/// Waits, unless the task is cancelled: whoever waits looks at the task itself.
package func sleep(_ interval: Interval) async {
    try? await Task.sleep(nanoseconds: interval.nanoseconds)
}
