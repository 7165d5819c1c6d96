public import Base
import EventLoop
import Glibc
public import Logging
import Synchronization

/// A member's log, on standard error. Any thread may write to it, and none waits for its reader.
public final class MemberLog: Sendable {
    private let member: String
    private let style: LogStyle
    private let level: Logger.Level
    private let writer: LineWriter
    private let repeats = Mutex(LogRepeats())

    public init(member: String, style: LogStyle, level: Logger.Level) {
        (self.member, self.style, self.level) = (member, style, level)
        writer = LineWriter(to: .descriptor(STDERR_FILENO)) { count in
            let message = "dropped log lines: they were written faster than they were read"
            return LogLine(level: .warning, message: message, fields: ["lines": "\(count)"]).text(in: style, of: member)
        }
    }

    public var handler: some LogHandler { Handler(log: self, logLevel: level) }

    /// Tells how often lines were repeated, as far as that is due. Call it several times a second.
    public func tellRepeats(at now: Instant) {
        for line in repeats.withLock({ $0.summaries(at: now) }) { write(line) }
    }

    /// Before the process ends.
    public func flush(within patience: Interval) {
        tellRepeats(at: .never)
        writer.flush(within: patience)
    }

    private func write(_ line: LogLine) { writer.write(line.text(in: style, of: member)) }

    private struct Handler: LogHandler {
        let log: MemberLog
        var logLevel: Logger.Level
        var metadata = Logger.Metadata()

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            var fields = metadata.merging(event.metadata ?? [:]) { $1 }.mapValues(\.description)
            if let error = event.error { fields["error"] = "\(error)" }
            // The reason for a member's end is its last line.
            if event.level == .critical { log.tellRepeats(at: .never) }
            let line = LogLine(level: event.level, message: event.message.description, fields: fields)
            if log.repeats.withLock({ $0.admits(line, from: "\(event.file):\(event.line)", at: Loop.now) }) { log.write(line) }
        }
    }
}
