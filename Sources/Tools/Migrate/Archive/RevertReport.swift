import Archive
import Base
import Console

/// What a revert prints.
struct RevertReport {
    let scope: RevertScope
    let past: PastKeys
    let plan: RevertPlan
    let isJSON: Bool

    private static let shownKeys = 20

    private var source: String {
        "source: the \(past.isFromArchive ? "archive" : "history") of cluster \(past.cluster), "
            + (past.timeline.map { "timeline \($0), " } ?? "") + "revision \(past.revision)"
            + (past.timeMs.map { " as of \(WallTime.text($0))" } ?? "")
    }

    private func keys(_ kind: RevertPlan.Change.Kind) -> [Bytes] { plan.changes.filter { $0.kind == kind }.map(\.key) }

    private func keys(left reason: KubernetesRevert.Reason) -> [Bytes] { plan.leftAlone.filter { $0.reason == reason }.map(\.key) }

    private var warnings: [String] {
        scope.kubernetes.warnings(plan) + plan.warnings + JobKey.notice(ofRestored: plan.changes.count(where: \.restoresJob))
    }

    /// Why the revert is incomplete even if every write succeeds.
    var shortfall: ToolError? {
        var (messages, hints) = KubernetesRevert.Reason.allCases.reduce(into: ([String](), [String]())) { found, reason in
            guard let (what, hint) = reason.failure, case let count = keys(left: reason).count, count > 0 else { return }
            found.0.append("\(countedKeys(count)) \(what)")
            found.1.append(hint)
        }
        if !plan.leased.isEmpty {
            messages.append("\(countedKeys(plan.leased.count)) of live leases left alone")
            hints.append("if no lock, election or registration depends on such keys, add --include-leased")
        }
        let obstacles = plan.leftAlone.compactMap { left in left.obstacle.map { "\(Quoting.word(left.key)): \($0)" } }.prefix(
            Self.shownKeys)
        return messages.isEmpty ? nil : ToolError(messages.joined(separator: "; "), hint: (obstacles + hints).joined(separator: "\n"))
    }

    /// `isComplete`: lists every key.
    func preview(isComplete: Bool) -> Printed {
        guard !isJSON else { return Printed(line: json(RevertWriter.Outcome()).text) }
        let point = "revision \(past.revision)"
        var lines = [source] + past.warnings
        let isUnchanged = plan.changes.isEmpty && plan.leased.isEmpty
        lines.append(isUnchanged ? "nothing to change: \(scope) at \(point)" : "to put \(scope) back to \(point):")
        lines += list(keys(.restore), "+", "to restore", isComplete)
        lines += list(keys(.overwrite), "~", "to overwrite", isComplete)
        lines += list(keys(.replace), "±", "to delete and restore, under another UID now", isComplete)
        lines += list(keys(.delete), "-", "to delete, created since", isComplete)
        for reason in KubernetesRevert.Reason.allCases {
            lines += list(keys(left: reason), "!", reason.heading, isComplete || reason == .claim || reason == .doomedClaim)
        }
        lines += list(plan.leased, "!", "of live leases, left alone (--include-leased reverts them)", isComplete)
        lines += list(plan.endedLocks, "!", "of locks or elections whose lease has ended, left alone", isComplete)
        let fate = plan.detaches ? "restored without a lease" : "left alone (--without-leases restores them)"
        return Printed(
            lines: lines + list(plan.orphans, "!", "whose lease has ended, \(fate)", isComplete) + warnings)
    }

    func result(_ outcome: RevertWriter.Outcome, rerun: String) -> Printed {
        let lines =
            list(outcome.conflicts, "!", "changed after the preview, left alone", true)
            + list(outcome.orphans, "!", "whose lease ended after the preview, left alone", true)
            + ["reverted \(countedKeys(outcome.written))"]
        let printed = isJSON ? Printed(line: json(outcome).text) : Printed(lines: lines)
        var failure = outcome.failure.map { ToolError($0.message, hint: "to finish, run: \(rerun)", code: $0.code) }
        if failure == nil, !outcome.conflicts.isEmpty {
            failure = ToolError(
                "\(countedKeys(outcome.conflicts.count)) changed after the preview", hint: "for a new preview, run: \(rerun)")
        }
        return printed.failing(with: failure ?? shortfall)
    }

    private func list(_ keys: [Bytes], _ sign: String, _ heading: String, _ isComplete: Bool) -> [String] {
        guard !keys.isEmpty else { return [] }
        let shown = keys.prefix(isComplete ? .max : Self.shownKeys)
        return ["\(countedKeys(keys.count)) \(heading):"] + shown.map { "  \(sign) \(Quoting.word($0))" }
            + (shown.count < keys.count
                ? ["  and \(grouped(UInt64(keys.count - shown.count))) more (--dry-run lists all)"] : [])
    }

    private func json(_ outcome: RevertWriter.Outcome) -> JSONText {
        let lists: [(String, [Bytes])] =
            RevertPlan.Change.Kind.allCases.map { ($0.rawValue, keys($0)) }
            + KubernetesRevert.Reason.allCases.map { ($0.rawValue, keys(left: $0)) }
            + [("lease_ended", plan.orphans + plan.endedLocks + outcome.orphans), ("changed_meanwhile", outcome.conflicts)]
            + [("lease_live", plan.leased)]
        var fields: [(String, any JSONValue)] = [
            ("prefix", scope.words.first), ("kubernetes_namespace", scope.kubernetes.namespace), ("prefixes", scope.words),
            ("exact", scope.isExact),
            ("source", past.isFromArchive ? "archive" : "history"), ("cluster_id", "\(past.cluster)"),
            ("timeline", past.timeline?.description), ("revision", past.revision), ("time", past.timeMs.map(WallTime.text)),
            ("warnings", past.warnings + warnings), ("written", outcome.written),
        ]
        for (name, keys) in lists { fields.append((name, keys.map(ResultPrinter.json))) }
        return .of(fields)
    }
}

extension Printed {
    func failing(with failure: ToolError?) -> Printed {
        failure.map { Printed(output: output, errors: $0.printed.errors, code: $0.code) } ?? self
    }
}
