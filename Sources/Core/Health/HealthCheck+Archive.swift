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
}
