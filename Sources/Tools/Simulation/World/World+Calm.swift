import Base
import Consensus
import Node
import Replica

// What must hold once the storm is over.
extension World {
    /// Within `Plan.liveness` of the calm there is a leader, and a write has succeeded.
    func demandLiveness() {
        let leader = members.first { $0.isUp && $0.last.role == .leader }
        // Leadership may be on its way to another member at this very moment.
        if leader == nil, now == (plan.storm + plan.liveness).nanoseconds { return queue.add(.deadline, at: now + 500_000_000) }
        if leader == nil {
            return report("liveness", "nobody leads \(plan.liveness.shown) after the calm began")
        }
        if clients.lastWrite < plan.storm.nanoseconds {
            report("liveness", "no write succeeded within \(plan.liveness.shown) after the calm began")
        }
        demandEntriesOfStorm()
        // A hand-over gets one election timeout (3.10): where a single sync may take as long, it succeeds only by luck.
        let timeout = plan.mixesTimeouts ? Plan.shortTimeout : plan.parameters.electionTimeout.upperBound
        if plan.syncsTake ?? .zero < timeout { begin(errand: [.handOver]) }
    }

    /// A member that is up has what was committed before the calm, without a change of leader: the next one would ask each how
    /// far it is.
    private func demandEntriesOfStorm() {
        for known in oracle.inForce.configuration.members {
            let member = members[Int(known.id.rawValue) - 1]
            if member.repair != nil { report("liveness", member, "still repairs: \(member.repair?.obstacle ?? "")") }
            guard member.isUp, let process = member.process else { continue }
            let applied = Int(process.node.replica.appliedIndex.rawValue)
            if applied < committedInStorm {
                report("liveness", member, "has applied \(applied) of the \(committedInStorm) entries of before the calm")
            }
        }
    }

    /// In the end leadership has stopped moving, and no running voter has a higher priority than the leader.
    private func demandSettledLeadership() {
        guard let leader = members.first(where: \.isLeader) else { return report("leadership", "nobody leads at the end of the calm") }
        if patient.electedAt > (plan.storm + plan.calm * 7 / 8).nanoseconds {
            return report("leadership", leader, "was elected at the end of the calm")
        }
        // Where all disks are slow, a member may trail by more than the rule allows, or be found slower than another.
        guard plan.syncsTake == nil else { return }
        let configuration = oracle.inForce.configuration
        for voter in configuration.members where voter.isVoter && members[Int(voter.id.rawValue) - 1].isUp {
            guard voter.priority > configuration[leader.id]?.priority ?? 0 else { continue }
            report("leadership", leader, "leads at the end of the calm, and n\(voter.id.rawValue) has a higher priority")
        }
    }

    /// In the end all members of the configuration that is in force have applied all that is committed, hold the same, and
    /// nobody owes an answer.
    func demandAgreement() {
        // A leader may have written a moment ago without being asked, as a lease has ended or time must go on: the others hear of the
        // commit with the next heartbeat. A snapshot mark may follow that entry.
        // It can write several at once, so a commit that may still be on its way to a distant site is awaited whatever its size.
        let excused = now - lastCommitAt < 200_000_000 ? Int.max : 2
        let isNews = members.contains {
            $0.isUp && 1...excused ~= oracle.committed.count - Int($0.process?.node.replica.appliedIndex.rawValue ?? 0)
        }
        // On slow disks, a client's last retry may still be on its way through the log.
        let isAnswering = members.contains { $0.isUp && $0.calls.count > 0 }
        if isNews || isAnswering || unheardChange() != nil, putOffs < 4 {
            putOffs += 1
            return queue.add(.end, at: now + 500_000_000)
        }
        isOver = true
        defer { demandSettledLeadership() }
        if errands.contains(where: { $0.isHandOver }) {
            return report("liveness", "leadership could not be handed over in the calm, asked again and again")
        }
        var digest: UInt64?
        for member in members where member.isUp && member.calls.count > 0 {
            return report("answers", member, "owes \(member.calls.count) answers at the end of the calm")
        }
        for known in oracle.inForce.configuration.members {
            let member = members[Int(known.id.rawValue) - 1]
            guard member.life != .out else { continue }
            guard let process = member.process, member.isUp else {
                return report("liveness", member, "is not up at the end of the calm")
            }
            let glance = process.node.replica.glance()
            guard Int(glance.appliedIndex.rawValue) == oracle.committed.count else {
                return report(
                    "liveness", member,
                    "has applied \(glance.appliedIndex) of \(oracle.committed.count) entries at the end of the calm")
            }
            guard glance.requests == 0 else {
                return report("answers", member, "holds \(glance.requests) requests at the end of the calm")
            }
            guard !process.node.hasScheduledRequests else {
                return report("answers", member, "has requests in its scheduler at the end of the calm")
            }
            let own = process.node.replica.digestOfEverything()
            guard own == oracle.lastDigest else {
                return report("state-machine", member, "holds another keyspace than its entries made")
            }
            // All hold the same: one stands for them.
            if plan.workload.isOfAppends, digest == nil { countAppends(at: member, process) }
            if let digest, digest != own {
                return report("state-machine", member, "holds another keyspace than others at the end of the calm")
            }
            digest = own
        }
        if let unheard = unheardChange() { return report("watch", unheard) }
        checkPast()
        if let archive { demandWholeArchive(archive) }
    }
}
