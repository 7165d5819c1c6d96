import Base
import Console
import Simulation

extension SimulateReport {
    /// One object.
    var json: JSONText {
        let seeds = settings.seeds
        var members: [(String, any JSONValue)] =
            settings.isRange
            ? [("first_seed", seeds.lowerBound), ("last_seed", seeds.upperBound)]
            : [("seed", seeds.lowerBound)]
        members += [
            ("ok", failure == nil), ("seeds_run", totals.seeds),
            ("trace", hexadecimal(settings.isRange ? totals.hash : totals.lastHash)),
            ("real_seconds", (seconds * 1000).rounded() / 1000), ("statistics", statistics), ("coverage", coverage),
        ]
        if let failure { members.append(("failure", json(failure))) }
        return .of(members)
    }

    private var statistics: JSONText {
        let statistics = totals.statistics
        return .of([
            ("virtual_seconds", Double(statistics.virtualTime.nanoseconds) / 1e9), ("operations", statistics.operations),
            ("succeeded", statistics.succeeded), ("failed", statistics.failed), ("unknown", statistics.unknown),
            ("asked_again", statistics.retries), ("elections", statistics.elections), ("highest_term", statistics.highestTerm),
            ("restarts", statistics.restarts), ("repairs", statistics.repairs), ("snapshots_installed", statistics.snapshotsInstalled),
            ("configurations", statistics.configurations), ("committed", statistics.committed), ("appends", statistics.appends),
            ("restores", statistics.restores), ("refused_restores", statistics.refusedRestores),
            ("recoveries", statistics.recoveries), ("rivalries", statistics.rivalries), ("outsiders", statistics.outsiders),
            ("messages_sent", statistics.sent), ("messages_delivered", statistics.delivered),
            ("longest_gap_seconds", Double(statistics.longestGap.nanoseconds) / 1e9),
            ("faults", JSONText.of(Fault.Kind.allCases.map { (underscored($0.words), statistics.count(of: $0)) })),
        ])
    }

    /// By kind of fault, then by whom it met; without those it never met.
    private var coverage: JSONText {
        .of(
            Fault.Kind.allCases.map { kind in
                let met = Coverage.Standing.allCases.map { ($0, totals.coverage.count(of: kind, meeting: $0)) }.filter { $0.1 > 0 }
                return (underscored(kind.words), JSONText.of(met.map { (underscored($0.words), $1) }))
            })
    }

    private func json(_ failure: SeedOutcome) -> JSONText {
        var members: [(String, any JSONValue)] = [("seed", failure.seed)]
        if let violation = failure.violation { members += json(violation) }
        members.append(("trace", hexadecimal(failure.traceHash)))
        guard let story else { return .of(members) }
        let plan = story.small.plan
        var small = json(story.violation)
        small += [
            ("storm_seconds", Double(plan.storm.nanoseconds) / 1e9),
            ("faults", zip(story.small.faultNumbers, plan.faults).map { "\($0): \($1)" }),
            ("faults_of_the_whole", story.whole.plan.faults.count),
        ]
        members += [
            ("repeat", story.small.commandLine), ("shrinking_runs", story.runs), ("small", JSONText.of(small)),
            ("narration", story.lines.map(\.description)),
        ]
        return .of(members)
    }

    private func json(_ violation: Violation) -> [(String, any JSONValue)] {
        [("checker", violation.checker), ("what", violation.what), ("at_seconds", Double(violation.at.nanoseconds) / 1e9)]
    }
}

/// `break_connection`.
private func underscored(_ words: String) -> String { String(words.map { $0 == " " ? "_" : $0 }) }
