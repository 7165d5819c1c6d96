import Base
import Consensus
import Health
import Node
import Replica

// Compares the members' verdicts on health with what clients get, during an `Ailment` or a `Trial`.
extension World {
    private static let longestUnnoticedOutage: UInt64 = 10_000_000_000
    /// A leader that has committed within this time is merely slow.
    private static let longestSlowCommit: UInt64 = 5_000_000_000

    func noteWriteArrival() { if oldestWriteAt <= lastCommitAt { oldestWriteAt = now } }

    /// Nil if the member cannot answer.
    func verdict(of member: Machine) -> ClusterHealth? {
        member.isPaused ? nil : member.process?.node.healthCheck(at: member.clock.instant(at: now)).verdict
    }

    func checkVerdicts() {
        let longestMisleading = (plan.parameters.electionTimeout.upperBound + .milliseconds(200)).nanoseconds
        let isDown = oldestWriteAt > lastCommitAt && now - oldestWriteAt >= Self.longestUnnoticedOutage
        for member in members {
            if member.isPaused { frozenAt[member.number] = now }
            // A thawed member reads old heartbeats first, and believes them for an election timeout.
            let isMisled = frozenAt[member.number].map { now - $0 <= longestMisleading } ?? false
            guard !isMisled, let verdict = verdict(of: member) else { continue }
            if isDown, verdict.level != .down {
                report("verdict", member, "says '\(verdict.level.name): \(verdict.advice)', although no write has committed for 10 s")
            }
            let commits = member.isLeader && member.process?.node.replica.hasCommittedInTerm == true
            if commits, verdict.condition == .writesStalled, now - lastCommitAt < Self.longestSlowCommit {
                report("verdict", member, "says that writes are stalled, although they commit")
            }
        }
    }
}
