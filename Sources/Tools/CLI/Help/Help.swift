import Base

/// What `help` says: written for somebody who has a minute.
struct Help: Sendable {
    let place: Grammar.Place

    init(_ place: Grammar.Place) { self.place = place }

    /// Everything on one page.
    var overview: [String] {
        place == .prompt ? promptOverview : commandLineOverview
    }

    private var commandLineOverview: [String] {
        [
            "swiftwater is the command-line client for Swiftwater, a replicated key/value store.",
            "",
            "  swiftwater [OPTIONS] COMMAND …    run one command",
            "  swiftwater [OPTIONS]              open a prompt, or run a script from standard input",
            "",
            "To get started, run a cluster and use it from another terminal:",
            "  swiftwater up",
            "  swiftwater set greeting hello",
            "  swiftwater get greeting",
        ] + chapters([.keys, .queues, .cluster, .lab, .tools]) + ["", "Options"] + Self.table(Self.globalOptions)
            + [
                "", "Exit codes",
                "  0 success   1 key not found, condition failed, or simulation failed",
                "  2 error from the cluster",
                "  3 timeout (the message says whether a write may have been applied)",
                "  64 invalid usage   65 invalid file   69 file or port in use   74 cannot read or write a file",
                "", "For details: swiftwater help COMMAND",
            ]
    }

    private var promptOverview: [String] {
        Array(chapters([.keys, .queues, .cluster, .lab, .prompt]).dropFirst())
            + [
                "", "Run several operations atomically:  set a b; append a 1; get a",
                "Quote as in a shell; JSON needs no quoting. Tab completes, and the arrow keys recall history.",
            ]
    }

    private func chapters(_ chapters: [CommandReference.Chapter]) -> [String] {
        chapters.flatMap { chapter -> [String] in
            let known = place == .prompt ? CommandReference.atPrompt : CommandReference.all
            let rows = known.filter { $0.chapter == chapter }.map { reference in
                (Self.short(reference), reference.summary)
            }
            return ["", chapter.rawValue] + Self.table(rows)
        }
    }

    /// The shortest way to write a command.
    private static func short(_ reference: CommandReference) -> String {
        let usage = reference.usage[0]
        return usage.count <= 24 ? usage : reference.name + " …"
    }

    private static func table(_ rows: [(String, String)]) -> [String] {
        let width = rows.map(\.0.count).max() ?? 0
        return rows.map { "  " + $0.0 + String(repeating: " ", count: width - $0.0.count + 3) + $0.1 }
    }

    private static let globalOptions: [(String, String)] =
        table(Arguments.connectionOptions) + [(Prompt.keepGoing, "continue a script after a line fails")]
        + [("--version", "print the version"), ("--help", "print this help")]

    private static func table(_ options: [CommandReference.Option]) -> [(String, String)] {
        options.map { option in (option.value.map { "\(option.name) \($0)" } ?? option.name, option.meaning) }
    }

    /// What the laboratory has.
    private var lab: [String] {
        ["lab: inject faults into a running cluster"] + chapters([.lab])
            + [
                "", "Start a test cluster:  swiftwater up --nodes 5 --enable-faults",
                "Also available on the dashboard's Lab page. For details:  \(place == .prompt ? "" : "swiftwater ")help lab partition",
            ]
    }

    private var queue: [String] {
        ["queue: hand out jobs to workers"] + chapters([.queues]) + [
            "", "For details:  \(place == .prompt ? "" : "swiftwater ")help queue work",
        ]
    }

    /// All about one command; nil when there is none of that name.
    func about(_ name: String) -> [String]? {
        if name == CommandReference.lab { return lab }
        if name == CommandReference.queue { return queue }
        guard let reference = CommandReference.named(name) else { return nil }
        let program = place == .prompt && !reference.needsShell ? "" : "swiftwater "
        var lines = ["\(reference.name): \(reference.summary)", ""]
        lines += reference.usage.map { "  \(program)\($0)" }
        if !reference.aliases.isEmpty { lines.append("  also: \(reference.aliases.joined(separator: ", "))") }
        if !reference.details.isEmpty { lines += [""] + reference.details }
        if !reference.options.isEmpty { lines += ["", "Options"] + Self.table(Self.table(reference.options)) }
        if !reference.examples.isEmpty {
            lines += ["", "Examples"]
            for example in reference.examples {
                lines.append("  \(program.isEmpty ? "> " : "$ ")\(program)\(example.line)")
                lines += example.prints.split(separator: "\n").map { "  \($0)" }
            }
        }
        return lines
    }
}
