import ArgumentParser
import Base
import CLI
import Console
import Files
import Simulation

/// `swiftwater check-history FILE.jsonl`
struct CheckHistoryArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater check-history",
        abstract: "Check a history of client operations for linearizability.",
        discussion: """
            FILE has one JSON object per line for each operation, as written by simulate --history: \
            {"process","op","key","arg","out","start","end","ok"}, and optionally "rev", "local", "member". Times are \
            nanoseconds on a single clock. If the outcome is unknown, "ok", "end" and "out" are null.

            Prints `FILE: ok, N operations, K keys` and exits with 0. Exits with 1 and prints the reason if the operations are \
            not linearizable, a line is malformed, or the search reaches its step limit.
            """)

    @Argument(help: "The history.") var file: String
    @Option(help: ArgumentHelp("Maximum number of search steps (default: 2000000).", valueName: "N"))
    var budget: Int = Linearizability.standardBudget
}

extension CheckHistoryArguments: Tool {
    static let showsActivity = true

    /// A longer file is no history that anybody could check.
    private static let maxHistory = 1 << 30

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let history: History
        do {
            history = try History(reading: try Self.contents(of: file))
        } catch let failure as HistoryFailure {
            return Printed(errors: "\(file): \("\(failure)".abridged)\n", code: .noSuchKey)
        } catch {
            throw error as? UsageError ?? UsageError("\(error)")
        }
        let verdict = Linearizability.check(history, budget: budget)
        guard before.output != .json else {
            let outcome = verdict.rejection != nil ? "not linearizable" : verdict.undecided > 0 ? "undecided" : "ok"
            let report = JSONText.of([
                ("file", file), ("verdict", outcome), ("operations", verdict.operations), ("keys", verdict.keys),
                ("reasons", verdict.rejection.map { [$0.summary] + $0.lines } ?? []),
            ])
            return Printed(line: report.text, code: outcome == "ok" ? .done : .noSuchKey)
        }
        if let rejection = verdict.rejection {
            return Printed(lines: ["\(file): not linearizable: \(rejection.summary)"] + rejection.lines.map { "  " + $0 }, code: .noSuchKey)
        }
        guard verdict.undecided == 0 else {
            return Printed(
                line: "\(file): undecided after \(verdict.steps) steps, \(verdict.undecided) of \(verdict.operations) operations",
                code: .noSuchKey)
        }
        return Printed(line: "\(file): ok, \(verdict.operations) operations, \(verdict.keys) keys")
    }

    private static func contents(of path: String) throws(UsageError) -> Bytes {
        var text: [UInt8]
        do { text = try File.text(at: path, limit: maxHistory) } catch { throw UsageError("cannot read \(path): \(error)") }
        while let last = text.last, " \t\r\n".utf8.contains(last) { text.removeLast() }
        return Bytes(text)
    }
}
