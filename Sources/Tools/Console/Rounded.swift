import Base

/// Measured times and numbers, rounded for people.
package enum Rounded {
    /// Three significant digits and a unit: `0.42 ms`, `12.3 ms`, `1.20 s`.
    package static func text(_ interval: Interval) -> String {
        let ns = Double(interval.nanoseconds)
        if ns < 1e3 { return "\(interval.nanoseconds) ns" }
        if ns < 1e5 { return decimal(ns / 1e3) + " µs" }
        if ns < 1e9 { return decimal(ns / 1e6) + " ms" }
        return decimal(ns / 1e9) + " s"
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
