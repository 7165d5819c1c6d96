import Base
import CLI
import Console

/// What a bench tells: while it runs, and when it is over.
struct BenchReport: Sendable {
    var settings: BenchSettings
    var statistics: BenchStatistics
    /// How long requests were sent, in seconds.
    var seconds: Double
    /// Connections that were open when the load began.
    var connected: Int

    static let percentiles: [(name: String, json: String, percent: Double)] = [
        ("P50", "p50_us", 50), ("P90", "p90_us", 90), ("P99", "p99_us", 99), ("P99.9", "p99.9_us", 99.9),
    ]

    private var rows: [(String, BenchStatistics.Kind)] {
        let all: [(String, BenchStatistics.Kind)] = [("reads", statistics.reads), ("writes", statistics.writes)]
        let used = all.filter { $0.1.count > 0 }
        let events = statistics.events.count > 0 ? [("events", statistics.events)] : []
        return (used.count == 2 ? used + [("all", statistics.all)] : used) + events
    }

    func printed(_ format: OutputFormat) -> Printed {
        let code = statistics.succeeded > 0 ? ToolExit.done : .clusterError
        return format == .json ? Printed(line: json.text, code: code) : Printed(lines: lines, code: code)
    }

    private var lines: [String] {
        var lines = ["\(settings.summary), \(Rounded.fixed(seconds, places: 1)) s", ""]
        if statistics.succeeded > 0 {
            let unit = settings.batch == nil ? "OPS" : "KEYS"
            var table = TextTable(
                [("", .left), ("\(unit)/S", .right), ("SLOWEST SECOND", .right)]
                    + Self.percentiles.map { ($0.name, .right) } + [("MAX", .right), (unit, .right)])
            for (name, kind) in rows {
                let rate = kind.rate(seconds: seconds)
                table.add(
                    [name, grouped(UInt64(rate.rounded())), grouped(kind.slowestSecond(seconds: seconds))]
                        + Self.percentiles.map { Rounded.text(kind.percentile($0.percent)) }
                        + [Rounded.text(kind.longest), grouped(kind.count)])
            }
            lines += table.lines
            if settings.batch != nil { lines += ["", "Rates count keys. Latencies, retries and errors are those of whole transactions."] }
        } else {
            lines.append("No operation succeeded.")
        }
        if connected < settings.clients {
            lines += ["", "\(connected) of \(settings.clients) connections were open when the load began"]
        }
        if statistics.repeated > 0 {
            lines += ["", "\(grouped(statistics.repeated)) retries went to another endpoint"]
        }
        if statistics.failed == 0 { return lines + ["", "no errors"] }
        lines += ["", "\(grouped(statistics.failed)) errors:"]
        for (error, count) in statistics.sortedErrors { lines.append("  \(grouped(count))  \(error)") }
        return lines
    }

    private var json: JSONText {
        func kind(_ kind: BenchStatistics.Kind) -> JSONText { Self.json(kind, seconds: seconds) }
        return .of([
            ("clients", settings.clients), ("inflight", settings.inflight), ("value_size", settings.valueSize),
            ("batch", settings.batch ?? 1),
            ("keys", settings.keys), ("read_share", settings.reads), ("seconds", Self.rounded(seconds)), ("connected", connected),
            ("ops_per_second", Self.rounded(statistics.all.rate(seconds: seconds))),
            ("slowest_second", statistics.all.slowestSecond(seconds: seconds)), ("reads", kind(statistics.reads)),
            ("writes", kind(statistics.writes)),
            ("events", kind(statistics.events)), ("per_second", statistics.all.perSecond), ("repeated", statistics.repeated),
            ("errors", statistics.failed), ("errors_by_kind", JSONText.of(statistics.sortedErrors.map { ($0.0, $0.1) })),
        ])
    }

    static func json(_ kind: BenchStatistics.Kind, seconds: Double) -> JSONText {
        let latencies: [(String, any JSONValue)] = Self.percentiles.map { ($0.json, Self.microseconds(kind.percentile($0.percent))) }
        return .of(
            [
                ("count", kind.count), ("ops_per_second", Self.rounded(kind.rate(seconds: seconds))),
                ("slowest_second", kind.slowestSecond(seconds: seconds)),
            ] + latencies + [("max_us", Self.microseconds(kind.longest)), ("mean_us", Self.microseconds(kind.mean))])
    }

    static func rounded(_ number: Double) -> Double { (number * 100).rounded() / 100 }

    private static func microseconds(_ interval: Interval) -> Double { Double(interval.nanoseconds / 100) / 10 }

    /// The line that is written again every second.
    static func progress(second: Int, of seconds: Double, last: UInt64, p99: Interval, errors: UInt64) -> String {
        let total = Rounded.fixed(seconds, places: 0)
        let trouble = errors == 0 ? "no errors" : "\(grouped(errors)) errors"
        return "\(second)/\(total) s  \(grouped(last)) ops/s  p99 \(Rounded.text(p99))  \(trouble)"
    }
}
