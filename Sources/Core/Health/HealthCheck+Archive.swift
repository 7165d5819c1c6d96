import Consensus

// Whether the archive works, and would go on working under any other leader.
extension HealthCheck {
    private static let archivePatienceMs: UInt64 = 60_000

    var archiveProblem: (condition: ClusterHealth.Condition, fact: String, advice: String)? {
        guard let difference = archiveDifference else { return archiveFailure }
        let fact = archiveFailure.map { "\(difference); \($0.fact)" } ?? difference
        return (.archiveDiffers, fact, "Only the leader archives, so give every voter the same archive settings.")
    }

    private var archiveFailure: (condition: ClusterHealth.Condition, fact: String, advice: String)? {
        guard let archive else { return nil }
        let isFailing = !archive.problem.isEmpty
        guard isLeader else {
            guard isFailing else { return nil }
            return (.archiveFailing, "the archive reports on \(name): \(archive.problem)", "Check the archive's storage on \(name).")
        }
        let fact = isFailing ? "the archive reports: \(archive.problem)" : "the archive is \(archive.lagMs / 1_000) s behind"
        if archive.lagMs > (isFailing ? 0 : Self.archivePatienceMs &+ archive.intervalMs) {
            return (.archiveBehind, fact, "A restore would lack the latest writes. Check the archive's storage.")
        }
        return isFailing ? (.archiveFailing, fact, "Check the archive's storage.") : nil
    }

    /// A learner never leads, so its settings do not count.
    private var archiveDifference: String? {
        guard archiveSettings.contains(where: { !$0.value.url.isEmpty }) else { return nil }
        let known = voters.sorted().compactMap { voter in archiveSettings[voter].map { (name: voter, settings: $0) } }
        let archiving = known.filter { !$0.settings.url.isEmpty }
        guard !archiving.isEmpty else { return nil }
        let lacking = known.filter(\.settings.url.isEmpty).map(\.name)
        let isStopped = isLeader && lacking.contains(name)
        var facts = lacking.isEmpty ? [] : ["--archive is missing on \(lacking.listed)\(isStopped ? ", so nothing is archived" : "")"]
        let flags: [(flag: String, value: (ArchiveSettings) -> String)] = [
            ("--archive", { $0.url }),
            ("--archive-key-file", { $0.keyID.isEmpty ? "missing" : "key \($0.keyID)" }),
            ("--archive-retention", { "\($0.retentionMs / 1_000) s" }),
            ("--archive-interval", { "\($0.intervalMs) ms" }),
            ("--archive-restore", { $0.restores ? "set" : "missing" }),
        ]
        for (flag, value) in flags {
            let values = archiving.map { value($0.settings) }.reduce([String]()) { $0.contains($1) ? $0 : $0 + [$1] }
            guard values.count > 1 else { continue }
            let groups = values.map { one in "\(one) on \(archiving.filter { value($0.settings) == one }.map(\.name).listed)" }
            facts.append("\(flag) is " + groups.joined(separator: ", but "))
        }
        return facts.isEmpty ? nil : facts.joined(separator: "; ")
    }
}
