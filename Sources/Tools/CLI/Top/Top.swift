import ArgumentParser
import Base
import Client
import Console
import Glibc
import Wire

/// `swiftwater top`
struct TopArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater top", abstract: "Show which clients, prefixes and methods cause the cluster's load.",
        discussion: """
            Figures are per second, for all members together: requests, bytes received and sent, keys examined, failed comparisons, \
            bytes of watch events, leases granted, and requests refused at a limit. TIME is the mean duration of a request. Rows are \
            ordered by their largest share of any column that matters. JSON has counts instead of rates.

            A client is its user, else the name in its certificate, else its host. To slow one, see user limit and quota set.
            """)

    @Flag(help: "Print one table and exit. This is the default without a terminal, and for JSON.") var once = false
    @Option(help: ArgumentHelp("Show only client, prefix or method.", valueName: "WHAT")) var by: String?
    @Option(help: ArgumentHelp("Order by requests, in, out, keys, failed, watch, leases, time (total) or refused.", valueName: "COLUMN"))
    var sort: String?
    @Option(help: ArgumentHelp("How far to look back, up to 15m.", valueName: "TIME")) var window = "1m"
    @Option(help: ArgumentHelp("Rows of each kind; 0 for all (default: 10, or what fits the screen).", valueName: "N")) var limit: UInt?

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let view = try view()
        guard once || connection.output == .json || !outputIsTerminal else { return TopScreen(try program.client(connection), view).run() }
        return try program.ask(connection) { client throws(ClientError) in
            let load = try await ClusterLoad(client, seconds: view.seconds)
            return connection.output == .json ? Printed(line: view.json(load).text) : Printed(lines: view.lines(load))
        }
    }

    private func view() throws(UsageError) -> TopView {
        let window = try Interval(window, of: "--window", from: .seconds(1), to: LoadReport.longest)
        var view = TopView(seconds: window.milliseconds / 1_000, limit: limit.map { $0 == 0 ? .max : Int(clamping: $0) })
        if let by {
            view.only = LoadReport.Dimension.allCases.first { [$0.rawValue, $0.plural].contains(by.lowercased()) }
            guard view.only != nil else { throw UsageError("--by must be client, prefix or method, not '\(by)'") }
        }
        if let sort {
            view.order = LoadCounts.Column.allCases.first { [$0.heading, $0.name].contains(sort.lowercased()) }
            let names = LoadCounts.Column.allCases.map(\.heading).joined(separator: ", ")
            guard view.order != nil else { throw UsageError("--sort must be one of \(names), not '\(sort)'") }
        }
        return view
    }
}

/// The reports of all members that answer.
struct ClusterLoad: Sendable {
    var reports: [LoadReport] = []
    var missing: [(member: String, error: ClientError)] = []

    /// Throws if none answers.
    init(_ client: Client, seconds: UInt64) async throws(ClientError) {
        for member in await client.statusOfAll() {
            do throws(ClientError) {
                _ = try member.answer.get()
                reports.append(try await client.load(at: member.endpoint, seconds: seconds))
            } catch {
                missing.append((member.label, error))
            }
        }
        if reports.isEmpty, let first = missing.first { throw first.error }
    }

    private var duration: Interval { reports.map(\.duration).max() ?? .zero }

    var counts: LoadReport { LoadReport(adding: reports, duration: duration) }

    /// In thousandths per second. Each member's report covers a slightly different time.
    var rates: LoadReport {
        let scaled = reports.map { report in
            func rate(_ counts: LoadCounts) -> LoadCounts {
                var rate = counts
                for column in LoadCounts.Column.allCases {
                    rate[column] = counts[column] &* 1_000_000 / max(1_000, report.duration.milliseconds)
                }
                return rate
            }
            var scaled = report
            scaled.total = rate(report.total)
            scaled.rows = report.rows.mapValues { $0.map { LoadReport.Row(name: $0.name, counts: rate($0.counts)) } }
            return scaled
        }
        return LoadReport(adding: scaled, duration: duration)
    }
}
