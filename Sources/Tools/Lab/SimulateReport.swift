import Base
import CLI
import Console
import Simulation

/// How a run came to fail: the small run, and what led to it.
struct FailureStory: Sendable {
    var whole: Recipe
    var small: Recipe
    /// Of the small run.
    var violation: Violation
    /// How many were tried to find it.
    var runs: Int
    var lines: [TraceLine]
}

/// What `simulate` tells when it is done.
struct SimulateReport: Sendable {
    let settings: SimulateSettings
    let totals: SeedTotals
    /// Real time of the runs.
    var seconds = 0.0
    var story: FailureStory?

    var failure: SeedOutcome? { totals.failure }

    func printed() -> Printed {
        let code = failure == nil ? ToolExit.done : .seedFailed
        if settings.format == .json { return Printed(line: json.text, code: code) }
        var printed = Printed(lines: lines, code: code)
        printed.errors = speed
        return printed
    }

    // MARK: Text

    private var lines: [String] {
        figures + [""] + (settings.isRange ? coverage + [""] : []) + (story.map(told) ?? []) + [verdict]
    }

    /// The last line.
    private var verdict: String {
        if let failure, let violation = failure.violation {
            return "seed \(failure.seed): FAILED: \(violation), trace \(hexadecimal(failure.traceHash))"
        }
        let seeds = settings.seeds
        guard settings.isRange else { return "seed \(seeds.lowerBound): ok, trace \(hexadecimal(totals.lastHash))" }
        return "seeds \(seeds.lowerBound)..\(seeds.upperBound): ok, \(hexadecimal(totals.hash))"
    }

    private var figures: [String] {
        let statistics = totals.statistics
        func count(_ number: Int, _ name: String) -> String {
            "\(grouped(UInt64(number))) \(name)"
        }
        let kinds = Fault.Kind.allCases.filter { statistics.count(of: $0) > 0 }.map {
            "\($0.words) \(grouped(UInt64(statistics.count(of: $0))))"
        }
        var lines = [
            "virtual time  \(Rounded.fixed(Double(statistics.virtualTime.nanoseconds) / 1e9, places: 1)) s",
            "operations    "
                + [
                    count(statistics.operations, "begun"), count(statistics.succeeded, "succeeded"),
                    count(statistics.failed, "failed"), count(statistics.unknown, "with unknown outcome"),
                    count(statistics.retries, "asked again"),
                ].joined(separator: ", "),
            "members       "
                + [
                    count(statistics.elections, "elections"), "highest term \(statistics.highestTerm)",
                    count(statistics.restarts, "restarts"), count(statistics.repairs, "repairs"),
                    count(statistics.snapshotsInstalled, "snapshots installed"),
                    count(statistics.configurations, "configurations"), count(statistics.committed, "entries committed"),
                ].joined(separator: ", "),
            "messages      \(count(statistics.sent, "sent")), \(count(statistics.delivered, "delivered"))",
            "longest gap   \(Rounded.text(statistics.longestGap)) without a write that succeeded",
            "faults        \(count(statistics.totalFaults, "in all"))",
        ]
        if settings.recipe.isOfAppends {
            lines.insert(
                "appends       \(count(statistics.appends, "acknowledged")), and each found once in the end", at: 2)
        }
        if statistics.restores > 0 {
            lines.insert(
                "archive       \(count(statistics.restores, "restores")), each equal to the store; \(statistics.refusedRestores) refused",
                at: 2)
        }
        if statistics.recoveries + statistics.rivalries + statistics.outsiders > 0 {
            let counts = [
                count(statistics.recoveries, "recoveries within two rounds"), count(statistics.rivalries, "rivalries with both alarms"),
                count(statistics.outsiders, "clones and bystanders without one"),
            ]
            lines.insert("remedies      " + counts.joined(separator: ", "), at: 2)
        }
        var rest = kinds[...]
        while !rest.isEmpty {
            lines.append("              " + rest.prefix(6).joined(separator: ", "))
            rest = rest.dropFirst(6)
        }
        return lines
    }

    /// How often faults met a member in each standing, and which never did.
    private var coverage: [String] {
        let gaps = totals.coverage.gaps
        var table = TextTable([("MEMBER MET", .left), ("FAULTS", .right), ("NEVER BY", .left)])
        for standing in Coverage.Standing.allCases {
            let count = Fault.Kind.allCases.reduce(0) { $0 + totals.coverage.count(of: $1, meeting: standing) }
            let missing = gaps.filter { $0.standing == standing }.map(\.fault.words)
            table.add([
                standing.words, grouped(UInt64(count)), missing.count > 5 ? "\(missing.count) kinds" : missing.joined(separator: ", "),
            ])
        }
        return table.lines
    }

    private func told(_ story: FailureStory) -> [String] {
        let plan = story.small.plan
        let numbers = story.small.faultNumbers
        var lines: [String] = []
        if settings.shrinks, story.whole.isStorm {
            let whole = story.whole.plan
            lines.append(
                "Made smaller in \(story.runs) runs: \(numbers.count) of \(whole.faults.count) faults, "
                    + "a storm of \(Rounded.text(plan.storm)) instead of \(Rounded.text(whole.storm)).")
        }
        lines.append("Fails: \(story.violation)")
        if story.whole.isStorm {
            lines += ["", "Faults"] + (numbers.isEmpty ? ["  none"] : zip(numbers, plan.faults).map { "  \($0): \($1)" })
        }
        lines += ["", "What led to it: turning points, then everything"]
        lines += story.lines.map { "  \($0)" }
        return lines + ["", "To repeat it: \(story.small.commandLine)"]
    }

    /// Not part of the answer: it is another one each time.
    private var speed: String {
        guard settings.isRange, seconds > 0 else { return "" }
        let statistics = totals.statistics
        return "\(grouped(UInt64(totals.seeds))) seeds in \(Rounded.fixed(seconds, places: 1)) s: "
            + "\(Rounded.fixed(Double(totals.seeds) / seconds, places: 2)) seeds/s, virtual time "
            + "\(Rounded.fixed(Double(statistics.virtualTime.nanoseconds) / 1e9 / seconds, places: 0)) times as fast as real time\n"
    }
}

extension Fault.Kind {
    var words: String { spaced("\(self)") }
}

extension Coverage.Standing {
    var words: String { spaced("\(self)") }
}

/// `breakConnection` as `break connection`.
private func spaced(_ name: String) -> String {
    name.reduce(into: "") { $0 += $1.isUppercase ? " " + $1.lowercased() : String($1) }
}
