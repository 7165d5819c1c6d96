import ArgumentParser
import Base
import Client
import EventLoop
import Glibc

/// `swiftwater lab report …`
struct LabReportArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater lab report",
        abstract: "Run five experiments on a cluster of its own, and write what was seen.",
        discussion: """
            Five members are started in a temporary directory, on free ports; they are killed, cut off and started again, \
            while clients write. What was seen becomes report.md and report.html, a page that needs nothing else: who led, \
            in which terms, what was acknowledged and refused, how long each gap was, what each side of a partition could do, \
            and an answer to each question. It takes about a minute, and three at most; nothing of it is left running, \
            Ctrl-C or not.

            Ends with 0 when every promise that was tried was kept, and with 2 when one was broken, or when the experiments \
            could not be run to their end.
            """)

    @Option(help: ArgumentHelp("Where to write the report; made when it is missing.", valueName: "DIR")) var out = "swiftwater-lab-report"
}

extension LabReportArguments: Tool {
    /// The contract of the report: it is over by then, come what may.
    static let reportPatience = Interval.seconds(170)

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let isJSON = before.output == .json
        do throws(Failure) {
            // First, so that nobody waits for a report that cannot be kept.
            try Self.prepare(out)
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
    private func run(_ rig: LabRig) throws(Failure) -> LabReport {
        let interrupts = Interrupts([SIGINT, SIGTERM, SIGHUP]) { signal in
            rig.end()
            writeErrors("\nswiftwater lab report: interrupted; its members are stopped, and nothing is left of them\n")
            _exit(128 + signal)
        }
        defer {
            rig.end()
            interrupts.end()
        }
        let result = blocking(within: Self.reportPatience) { () async -> Result<LabReport, Failure> in
            let reporter = LabReporter(rig, progress: StatusLine.show)
            let result: Result<LabReport, Failure>
            do throws(Failure) { result = .success(try await reporter.run()) } catch { result = .failure(error) }
            await reporter.close()
            return result
        }
        guard let result else { throw Failure("not done within \(Durations.short(Self.reportPatience)): is the machine very busy?") }
        return try result.get()
    }

    private static func prepare(_ directory: String) throws(Failure) {
        do throws(Failure) {
            try makeDirectory(directory)
            guard access(directory, W_OK) == 0 else { throw Failure(cannot: "write in", directory) }
        } catch {
            throw Failure("\(error)", hint: "name another directory with --out")
        }
    }
}

extension LabReport {
    /// What stands on the terminal.
    func summary(_ directory: String) -> [String] {
        experiments.flatMap { experiment in
            ["\(experiment.number) · \(experiment.title)"] + experiment.answer.map { "   " + $0 } + [""]
        } + [
            verdict, "",
            "The whole report: \(directory)/report.html (with pictures) and \(directory)/report.md; it took \(LabWords.span(seconds)).",
        ]
    }
}
