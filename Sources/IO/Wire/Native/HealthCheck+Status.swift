import Health

extension HealthCheck {
    /// Adds the facts that a node does not know.
    package mutating func addServerFacts(from status: Wire.Status) {
        obstacle = status.obstacle.isEmpty ? nil : status.obstacle
        rivals = status.rivals.isEmpty ? nil : status.rivals
        heldMembers = status.diagnosis?.rivals.filter(\.isHeld).map(\.name) ?? []
        archive = status.archive.map { ($0.problem, $0.lagMs, $0.intervalMs) }
        isCertificateExpiring = status.isCertificateExpiring
        warnings = status.warnings
    }
}
