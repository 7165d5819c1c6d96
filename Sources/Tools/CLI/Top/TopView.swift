import Base
import Client
import Console
import Wire

/// Which part of the load `top` shows, and how.
struct TopView: Sendable {
    private typealias Column = LoadCounts.Column

    var seconds: UInt64
    var limit: Int?
    var only: LoadReport.Dimension?
    /// Nil: by `LoadCounts.weight`.
    var order: LoadCounts.Column?

    var dimensions: [LoadReport.Dimension] { only.map { [$0] } ?? LoadReport.Dimension.allCases }

    private func rows(_ dimension: LoadReport.Dimension, of report: LoadReport, most: Int) -> ArraySlice<LoadReport.Row> {
        let rows = report.rows[dimension] ?? []
        return (order.map { column in rows.sorted { $0.counts[column] > $1.counts[column] } } ?? rows).prefix(limit ?? most)
    }

    func json(_ load: ClusterLoad) -> JSONText {
        let report = load.counts
        func fields(_ counts: LoadCounts) -> [(String, any JSONValue)] { Column.allCases.map { ($0.name, counts[$0]) } }
        var all: [(String, any JSONValue)] = [
            ("duration_ms", report.duration.milliseconds), ("members", load.reports.count), ("total", JSONText.of(fields(report.total))),
            ("missing", load.missing.map { JSONText.of([("member", $0.member), ("error", $0.error.description)]) }),
        ]
        for dimension in dimensions {
            let rows = rows(dimension, of: report, most: .max)
            all.append((dimension.plural, rows.map { JSONText.of([("name", ResultPrinter.json($0.name))] + fields($0.counts)) }))
        }
        return .of(all)
    }

    /// `most`: rows of each dimension, unless there is a limit.
    func lines(_ load: ClusterLoad, most: Int = 10) -> [String] {
        let (report, count) = (load.rates, load.reports.count)
        // Names need the room, and most clusters refuse nothing.
        let columns = Column.allCases.filter { $0 != .refused || report.total.refused > 0 || order == .refused }
        let headings = columns.map { ($0 == order ? "▾" : "") + $0.heading.uppercased() }
        var table = TextTable(headings.map { ($0, .right) })
        table.add(Self.cells(report.total, columns), note: "(total)")
        for dimension in dimensions {
            var rest = report.total
            table.add(headings.map { _ in "" }, note: "BY \(dimension.rawValue.uppercased())")
            for row in rows(dimension, of: report, most: most) {
                table.add(Self.cells(row.counts, columns), note: dimension.label(of: row.name))
                for column in Column.allCases { rest[column] -= min(rest[column], row.counts[column]) }
            }
            // Less is what rounding the rates has left.
            for column in Column.allCases where rest[column] < 50 { rest[column] = 0 }
            if rest.weight(in: report.total) >= 0.01 {
                table.add(Self.cells(rest, columns), note: dimension == .prefix ? "(others, or no key)" : "(others)")
            }
        }
        return [
            "Load per second on \(count) member\(count == 1 ? "" : "s"), over the last \(max(1, report.duration.milliseconds / 1_000)) s"
        ]
            + load.missing.map {
                "without \($0.member): \($0.error.attempts.first?.reason ?? $0.error.brief)"
            }
            + table.lines
    }

    private static func cells(_ rates: LoadCounts, _ columns: [Column]) -> [String] {
        columns.map { column in
            guard rates[column] > 0 else { return "-" }
            switch column {
            case .bytesIn, .bytesOut, .watchBytes: return short(Double(rates[column]) / 1_000, step: 1_024, ["B", "K", "M", "G"])
            case .microseconds:
                return rates[.requests] == 0
                    ? "-" : short(Double(rates[column]) / Double(rates[.requests]) / 1_000, step: 1_000, ["ms", "s"])
            default: return short(Double(rates[column]) / 1_000, step: 1_000, ["", "k", "M", "G"])
            }
        }
    }

    private static func short(_ number: Double, step: Double, _ units: ArraySlice<String>) -> String {
        guard number < 999.5 || units.count == 1 else { return short(number / step, step: step, units.dropFirst()) }
        return (number < 0.05 ? "<.1" : number < 9.95 ? Rounded.fixed(number, places: 1) : "\(UInt64(number.rounded()))")
            + (units.first ?? "")
    }
}

extension LoadCounts.Column {
    var heading: String { ["requests", "in", "out", "keys", "failed", "watch", "leases", "time", "refused"][rawValue] }
}

extension LoadReport.Dimension {
    var plural: String { self == .prefix ? "prefixes" : rawValue + "s" }

    fileprivate func label(of name: Bytes) -> String {
        if name.isEmpty { return "(whole store)" }
        let text = Quoting.word(name)
        return self == .method ? text.replacing("/etcdserverpb.", with: "etcd ").replacing("/swiftwater.v1.", with: "") : text
    }
}
