import Base
import Consensus
import Health

// Programs that use the client library get these types by importing Wire.
@_exported import struct Health.ClusterHealth
@_exported import struct Health.Diagnosis

extension HealthCheck {
    /// For a member that gives no verdict of its own.
    package init(_ status: Wire.Status) {
        self.init(of: status.name, among: status.members, leader: status.leader.isEmpty ? nil : status.leader, term: status.term)
        isRemoved = status.isRemoved
        isStoreFull = status.isStoreFull
        hasLossyLink = !status.lossyLinks.isEmpty
        slowMembers = status.slowMembers.map { ($0.name, $0.slowness) }
        addServerFacts(from: status)
    }

    /// Adds the facts that a node does not know.
    package mutating func addServerFacts(from status: Wire.Status) {
        obstacle = status.obstacle.isEmpty ? nil : status.obstacle
        rivals = status.rivals.isEmpty ? nil : status.rivals
        heldMembers = status.diagnosis?.rivals.filter(\.isHeld).map(\.name) ?? []
        archive = status.archive.map { ($0.problem, $0.lagMs, $0.intervalMs) }
        warnings = status.warnings
    }
}
