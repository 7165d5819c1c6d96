import ArgumentParser
import Base
import CLI
import Client
import Console
import EventLoop
import Glibc

/// `swiftwater lab report …`
struct LabReportArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater lab report",
        abstract: "Run five fault experiments on a temporary cluster and write a report.",
        discussion: """
            Starts five members in a temporary directory on free ports, then kills, partitions and restarts them while clients \
            write. Writes report.md and a self-contained report.html with leaders and terms, acknowledged and refused writes, \
            the length of each outage, the behaviour of each side of a partition, and an answer to each question. Takes about \
            a minute, three at most. All members are stopped afterwards, even on Ctrl-C.

            Exits with 0 if every tested guarantee held, and with 2 if one was broken or the experiments could not finish.
            """)

    @Option(help: ArgumentHelp("Directory for the report; created if missing.", valueName: "DIR")) var out = "swiftwater-lab-report"
    @OptionGroup var loss: LossGuard
}

extension LabReportArguments: Tool {
    /// The contract of the report: it is over by then, come what may.
    static let reportPatience = Interval.seconds(170)

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let isJSON = before.output == .json
        do throws(ToolError) {
            // First, so that nobody waits for a report that cannot be kept.
            try Self.prepare(out)
            // The text has no mark of its own, but is always written with the page.
            var hasPage = false
            try loss.checkReplacement(of: "\(out)/report.html", by: "a lab report") { start in
                hasPage = start.contains("<title>Swiftwater: ")
                return hasPage
            }
            try loss.checkReplacement(of: "\(out)/report.md", by: "a lab report") { _ in hasPage }
            let report = try run(LabRig(server: Program.siblingProgram("swiftwaterd")))
            try writeSmallFile("\(out)/report.md", report.markdown)
            try writeSmallFile("\(out)/report.html", report.html)
            let printed = isJSON ? [report.json.text] : report.summary(out)
            return Printed(lines: printed, code: report.isSound ? .done : .clusterError)
        } catch {
            let text = isJSON ? JSONText.of([("error", "\(error)")]).text : "swiftwater lab report: \(error)"
            return Printed(errors: text + "\n", code: error.code)
        }
    }

    /// Runs the experiments; whatever happens, no process and no directory of theirs is left.
    private func run(_ rig: LabRig) throws(ToolError) -> LabReport {
        let interrupts = Interrupts([SIGINT, SIGTERM, SIGHUP]) { signal in
            rig.end()
            writeErrors("\nswiftwater lab report: interrupted; its members were stopped and their data removed\n")
            _exit(128 + signal)
        }
        defer {
            rig.end()
            interrupts.end()
        }
        let result = blocking(within: Self.reportPatience) { () async -> Result<LabReport, ToolError> in
            let reporter = LabReporter(rig, progress: StatusLine.show)
            let result: Result<LabReport, ToolError>
            do throws(ToolError) { result = .success(try await reporter.run()) } catch { result = .failure(error) }
            await reporter.close()
            return result
        }
        guard let result else { throw ToolError("not done within \(Self.reportPatience.text): is the machine very busy?") }
        return try result.get()
    }

    private static func prepare(_ directory: String) throws(ToolError) {
        do throws(ToolError) {
            try makeDirectory(directory)
            guard access(directory, W_OK) == 0 else { throw ToolError(cannot: "write in", directory) }
        } catch {
            throw ToolError("\(error)", hint: "name another directory with --out")
        }
    }
}

extension LabReport {
    /// What stands on the terminal.
    func summary(_ directory: String) -> [String] {
        var lines: [String] = []
        for experiment in experiments {
            lines.append("\(experiment.number) · \(experiment.title)")
            lines += experiment.answer.map { "   \($0)" }
            lines.append("")
        }
        return lines + [
            verdict, "",
            "Full report: \(directory)/report.html (with timelines) and \(directory)/report.md; it took \(LabWords.span(seconds)).",
        ]
    }
}
