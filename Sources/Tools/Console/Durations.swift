import Base

/// Lengths of time as people write them: `5s`, `500ms`, `1.5s`, `2m`, `100us`.
package enum Durations {
    private static let units: [(suffix: String, nanoseconds: Double)] = [
        ("ns", 1), ("us", 1e3), ("µs", 1e3), ("ms", 1e6), ("s", 1e9), ("m", 60e9), ("h", 3600e9), ("d", 86_400e9),
    ]

    /// A bare number is seconds, and units combine as in `1m30s`. Nil for anything else, for zero, and for more than `hours`.
    package static func parse(_ text: String, hours: Double = 24) -> Interval? {
        guard hint(for: text) == nil else { return nil }
        func isDigit(_ character: Character) -> Bool { character.isASCII && (character.isNumber || character == ".") }
        var rest = (text.allSatisfy(isDigit) ? text + "s" : text.lowercased())[...]
        var nanoseconds = 0.0
        while !rest.isEmpty {
            let digits = rest.prefix(while: isDigit)
            let suffix = rest[digits.endIndex...].prefix { !isDigit($0) }
            guard let unit = units.first(where: { $0.suffix == suffix }), let number = Double(digits) else { return nil }
            nanoseconds += number * unit.nanoseconds
            rest = rest[suffix.endIndex...]
        }
        guard nanoseconds >= 1, nanoseconds <= hours * 3600e9 else { return nil }
        return Interval(nanoseconds: UInt64(nanoseconds))
    }

    /// Why `parse` refuses a text that looks like a duration.
    package static func hint(for text: String) -> String? {
        text.split(whereSeparator: \.isNumber).contains("M") ? "M could mean months or minutes: write m for minutes, or d for days" : nil
    }

    /// Three significant digits and a unit: `0.42 ms`, `12.3 ms`, `1.20 s`.
    package static func text(_ interval: Interval) -> String {
        let ns = Double(interval.nanoseconds)
        if ns < 1e3 { return "\(interval.nanoseconds) ns" }
        if ns < 1e5 { return decimal(ns / 1e3) + " µs" }
        if ns < 1e9 { return decimal(ns / 1e6) + " ms" }
        return decimal(ns / 1e9) + " s"
    }

    /// As one would type it: `5s`, `500ms`.
    package static func short(_ interval: Interval) -> String {
        let ns = interval.nanoseconds
        if ns % 1_000_000_000 == 0 { return "\(ns / 1_000_000_000)s" }
        if ns % 1_000_000 == 0 { return "\(ns / 1_000_000)ms" }
        return "\(ns / 1_000)us"
    }

    /// All of it in the largest unit that does: `10m`, `90s`, `7d`.
    package static func whole(milliseconds: UInt64) -> String {
        let units: [(suffix: String, length: UInt64)] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000)]
        guard let unit = units.first(where: { milliseconds > 0 && milliseconds % $0.length == 0 }) else { return "\(milliseconds)ms" }
        return "\(milliseconds / unit.length)\(unit.suffix)"
    }

    /// Three significant digits below a thousand.
    package static func decimal(_ number: Double) -> String {
        let places = number < 10 ? 2 : number < 100 ? 1 : 0
        return fixed(number, places: places)
    }

    /// `number` with that many digits after the point.
    package static func fixed(_ number: Double, places: Int) -> String {
        var scale = 1.0
        for _ in 0..<places { scale *= 10 }
        let scaled = UInt64((number * scale).rounded())
        guard places > 0 else { return "\(scaled)" }
        let fraction = String(scaled % UInt64(scale))
        return "\(scaled / UInt64(scale))." + String(repeating: "0", count: places - fraction.count) + fraction
    }
}
