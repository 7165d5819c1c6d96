import Server

/// Prints the findings as they come.
struct DryRunReport {
    enum Verdict: String {
        case fine = "ok     "
        case note = "note   "
        case problem = "PROBLEM"
    }

    private var problems = 0
    private var hasSkipped = false

    var hasProblems: Bool { problems > 0 }

    func begin(_ section: String) { print("\n\(section)") }

    mutating func add(_ verdict: Verdict, _ text: String) {
        if verdict == .problem { problems += 1 }
        // Paths, and a server's messages, must not control the terminal.
        let plain = Translation.flagNames.applied(to: text).unicodeScalars.map { $0.properties.generalCategory == .control ? " " : $0 }
        print("  \(verdict.rawValue)  \(String(String.UnicodeScalarView(plain)))")
    }

    mutating func skip(_ what: String) {
        hasSkipped = true
        add(.note, "not checked: \(what)")
    }

    /// Returns whether all is well.
    func finish() -> Bool {
        let count = problems == 1 ? "1 problem" : "\(problems) problems"
        let verdict = hasSkipped ? "No problem was found, but not everything could be checked" : "This member is ready"
        print(hasProblems ? "\nNot ready: \(count)." : "\n\(verdict). Repeat the dry run where each of the others runs.")
        return !hasProblems
    }
}
