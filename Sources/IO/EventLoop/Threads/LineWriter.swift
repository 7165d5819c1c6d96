public import Base
import Glibc

/// Writes lines to a file descriptor from a thread of its own: who logs never waits for who reads.
///
/// At most `capacity` bytes wait to be written. Lines beyond that are dropped, and a line in their place says how many.
public final class LineWriter: TextOutputStream, Sendable {
    private let shared: Shared
    private let capacity: Int

    /// What both threads touch, under `lock`.
    private final class Shared: @unchecked Sendable {
        let lock = Lock()
        let hasWork = Condition()
        let isIdle = Condition()
        var text: [UInt8] = []
        var dropped = 0
        var isWriting = false
        var isStopping = false

        var isDone: Bool { text.isEmpty && dropped == 0 && !isWriting }
    }

    public enum Destination: Sendable {
        case descriptor(Int32)
        /// As authpriv.notice.
        case syslog
    }

    /// `notice` says in a line of its own, with its end, how many were dropped.
    public init(to destination: Destination, capacity: Int = 1 << 20, notice: @escaping @Sendable (Int) -> String) {
        self.capacity = capacity
        let shared = Shared()
        self.shared = shared
        let thread = startThread(name: "log") { Self.run(shared, destination, notice) }
        pthread_detach(thread)
    }

    /// What waits is still written.
    deinit {
        shared.lock.locked {
            shared.isStopping = true
            shared.hasWork.signal()
        }
    }

    /// One line, with its end. From any thread; never waits.
    public func write(_ line: String) {
        var line = line
        line.withUTF8 { bytes in
            shared.lock.locked {
                // Once one was dropped, so are all until the notice of it has its place.
                if shared.dropped > 0 || shared.text.count + bytes.count > capacity {
                    shared.dropped += 1
                } else {
                    shared.text.append(contentsOf: bytes)
                }
                shared.hasWork.signal()
            }
        }
    }

    /// Waits until everything is written, at most for `patience`: before the process ends.
    public func flush(within patience: Interval) {
        let deadline = Loop.now + patience
        shared.lock.locked {
            while !shared.isDone, Loop.now < deadline { shared.lock.wait(for: shared.isIdle, until: deadline) }
        }
    }

    private static func run(_ shared: Shared, _ destination: Destination, _ notice: @Sendable (Int) -> String) {
        var text: [UInt8] = []
        /// Lines that were not written, and of which nothing was said yet.
        var lost = 0
        func tell() {
            if lost > 0, linesLost(writing: Array(notice(lost).utf8), to: destination) == 0 { lost = 0 }
        }
        while let dropped = next(shared, &text) {
            tell()
            lost += linesLost(writing: text, to: destination) + dropped
            tell()
        }
    }

    /// Takes what waits: the text, and how many lines were dropped behind it. Nil when no more will come.
    private static func next(_ shared: Shared, _ text: inout [UInt8]) -> Int? {
        text.removeAll(keepingCapacity: text.capacity <= 1 << 16)
        return shared.lock.locked {
            shared.isWriting = false
            if shared.isDone { shared.isIdle.signal() }
            while shared.isDone {
                if shared.isStopping { return nil }
                shared.lock.wait(for: shared.hasWork)
            }
            shared.isWriting = true
            swap(&text, &shared.text)
            defer { shared.dropped = 0 }
            return shared.dropped
        }
    }

    /// Writes all of it, however long that takes. How many lines could not be written: the disk is full, or nobody will read.
    private static func linesLost(writing text: [UInt8], to destination: Destination) -> Int {
        guard case .descriptor(let descriptor) = destination else {
            for line in text.split(separator: UInt8(ascii: "\n")) {
                String(decoding: line, as: UTF8.self).withCString { withVaList([$0]) { vsyslog(LOG_AUTHPRIV | LOG_NOTICE, "%s", $0) } }
            }
            return 0
        }
        return text.withUnsafeBytes { bytes in
            var written = 0
            while written < bytes.count {
                let count = Glibc.write(descriptor, bytes.baseAddress! + written, bytes.count - written)
                if count > 0 {
                    written += count
                } else if count < 0, errno == EAGAIN {
                    // Somebody who shares the descriptor has made it non-blocking.
                    var descriptor = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                    poll(&descriptor, 1, -1)
                } else if count == 0 || errno != EINTR {
                    break
                }
            }
            return bytes[written...].count { $0 == UInt8(ascii: "\n") }
        }
    }
}
