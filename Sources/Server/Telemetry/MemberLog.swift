public import Base
import EventLoop
public import Logging
import Synchronization

/// A member's log. Any thread may write to it, and none waits for its reader.
public final class MemberLog: Sendable {
    /// An open file descriptor.
    public enum Output: Hashable, Sendable {
        case plain(Int32)
        /// Each line begins with `<SEVERITY>`.
        case journal(Int32)
    }

    private let member: String
    private let style: LogStyle
    private let level: Logger.Level
    private let flagNames: FlagNames
    private let writers: [(writer: LineWriter, isJournal: Bool)]
    private let repeats = Mutex(LogRepeats())

    public init(member: String, style: LogStyle, level: Logger.Level, outputs: Set<Output>, flagNames: FlagNames) {
        (self.member, self.style, self.level, self.flagNames) = (member, style, level, flagNames)
        let notice: @Sendable (Int) -> String = { count in
            let message = "dropped log lines: they were written faster than they were read"
            return LogLine(level: .warning, message: message, fields: ["lines": "\(count)"]).text(in: style, of: member)
        }
        writers = outputs.map { output in
            switch output {
            case .plain(let file): (LineWriter(to: .descriptor(file), notice: notice), false)
            case .journal(let file): (LineWriter(to: .descriptor(file), notice: notice), true)
            }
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
        let deadline = Loop.now + patience
        for (writer, _) in writers { writer.flush(within: deadline - min(Loop.now, deadline)) }
    }

    private func write(_ line: LogLine) {
        let text = line.text(in: style, of: member)
        for (writer, isJournal) in writers { writer.write(isJournal ? "<\(line.syslogSeverity)>\(text)" : text) }
    }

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
            let message = log.flagNames.applied(to: event.message.description)
            let line = LogLine(level: event.level, message: message, fields: fields, caller: "\(event.file):\(event.line)")
            if log.repeats.withLock({ $0.admits(line, from: line.caller, at: Loop.now) }) { log.write(line) }
        }
    }
}
