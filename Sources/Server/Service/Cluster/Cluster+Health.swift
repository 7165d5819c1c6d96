import Base
import Consensus
import EventLoop
import Node
import Replica
import Wire

extension Cluster {
    func health(given status: Wire.Status, _ view: View) -> ClusterHealth {
        var check = HealthCheck(status)
        check.hasLostLeader = hasLostLeader
        check.whyNotReady = whyNotReady
        for member in view.configuration.members { check.problems[member.name] = problem(of: member, in: view) }
        return check.verdict
    }

    private func problem(of member: Configuration.Member, in view: View) -> HealthCheck.PeerProblem? {
        if member.id == view.id { return engine.node.replica.isDiskFull ? .diskFull : nil }
        guard engine.node.reaches(member.id) else { return engine.node.isRefused(by: member.id) ? .notServing : .unreachable }
        // Only a leader hears from the others regularly.
        guard let peer = view.peers.first(where: { $0.id == member.id }) else { return nil }
        if loop.now - peer.lastContact > engine.node.replica.electionTimeout.upperBound { return .unreachable }
        if peer.isDiskFull { return .diskFull }
        // A new leader counts a silent member's last contact from its own election.
        let hasAnswered = peer.match > 0
        let lacksEntries = peer.mode == .snapshot || peer.lostThrough != nil && !peer.hasRegained
        return hasAnswered && !lacksEntries ? nil : .behind
    }
}
