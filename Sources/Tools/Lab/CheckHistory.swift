import ArgumentParser
import Base
import Glibc
import Simulation

/// `swiftwater check-history FILE.jsonl`
struct CheckHistoryArguments: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater check-history",
        abstract: "Judge what clients saw: could it have happened one operation at a time?",
        discussion: """
            FILE holds one JSON object a line for each operation, as simulate --history writes it: \
            {"process","op","key","arg","out","start","end","ok"}, and if known "rev", "local", "member". Times are \
            nanoseconds on one clock. "ok" is null when nobody knows what became of it; then "end" and "out" are null too.

            Prints `FILE: ok, N operations, K keys` and ends with 0; or with 1 and what is wrong: the operations that no \
            order fits, a line that cannot be read, or that the search was given up.
            """)

    @Argument(help: "The history.") var file: String
    @Option(help: ArgumentHelp("Steps after which the search for an order is given up (default: 2000000).", valueName: "N"))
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
            return Printed(errors: "\(file): \(failure)\n", code: .noSuchKey)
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
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw UsageError("cannot read \(path): \(String(cString: strerror(errno)))") }
        defer { close(descriptor) }
        guard let text = readAll(descriptor, limit: maxHistory + 1) else { throw UsageError("cannot read \(path)") }
        guard text.count <= maxHistory else { throw UsageError("\(path) is longer than a gibibyte") }
        return Bytes(text)
    }
}
