import Base
import EventLoop

/// A line on a terminal's standard error that is written again and again; nothing where that is no terminal.
package final class ProgressBar: @unchecked Sendable {
    private var last = Instant.zero

    /// How often it is drawn anew.
    static let pause = Interval.milliseconds(100)
    private static let width = 30

    package init() {}

    /// `text` stands behind the bar. `total` 0: there is no bar, as nobody knows how much it is.
    package func show(_ done: UInt64, of total: UInt64, _ text: @autoclosure () -> String) {
        guard StatusLine.isVisible, Loop.now >= last + Self.pause else { return }
        last = Loop.now
        StatusLine.show(Self.bar(done, of: total) + text())
    }

    /// Takes the line away.
    package func clear() { StatusLine.show("") }

    /// `[....###.....] 4 s  `, for work of unknown length.
    static func moving(after elapsed: Interval) -> String {
        let start = Int(elapsed.milliseconds / pause.milliseconds) % width
        let cells = (0..<width).map { ($0 + width - start) % width < 3 ? "#" : "." }
        return "[\(cells.joined())] \(elapsed.milliseconds / 1000) s  "
    }

    /// `[######……] 23 %  `
    static func bar(_ done: UInt64, of total: UInt64) -> String {
        guard total > 0 else { return "" }
        let share = min(1, Double(done) / Double(total))
        let full = Int(share * Double(width))
        let percent = String(Int(share * 100))
        return "[" + String(repeating: "#", count: full) + String(repeating: ".", count: width - full) + "] "
            + String(repeating: " ", count: max(0, 3 - percent.count)) + percent + " %  "
    }

    /// 1.5 MiB, 12 KiB, 7 bytes.
    package static func size(_ bytes: UInt64) -> String {
        let units = [("GiB", 30), ("MiB", 20), ("KiB", 10)]
        guard let (name, shift) = units.first(where: { bytes >= 1 << UInt64($0.1) }) else { return "\(bytes) bytes" }
        return Rounded.fixed(Double(bytes) / Double(1 << UInt64(shift)), places: 1) + " " + name
    }
}
