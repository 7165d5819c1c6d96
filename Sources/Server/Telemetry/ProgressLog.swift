import Base
import EventLoop
import Logging

/// Logs a long step's progress every few seconds. A step that ends sooner logs nothing.
struct ProgressLog {
    private static let interval = Interval.seconds(3)

    private let log: Logger
    private var due = Loop.now + Self.interval

    init(_ log: Logger) { self.log = log }

    mutating func note(_ text: @autoclosure () -> String) {
        guard Loop.now >= due else { return }
        due = Loop.now + Self.interval
        log.info("\(text())")
    }

    mutating func note(_ phase: @autoclosure () -> String, bytes: Int, of total: Int?) { note(Self.text(phase(), bytes: bytes, of: total)) }

    static func text(_ phase: String, bytes: Int, of total: Int?) -> String {
        "\(phase): \(bytes >> 20)\(total.map { " of \($0 >> 20)" } ?? "") MiB"
    }
}
