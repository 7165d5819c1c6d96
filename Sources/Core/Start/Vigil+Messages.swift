import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// What the operator reads. No obstacle may contain a phrase of `Logger+Verdicts`, on which installers erase the volume.
extension Vigil {
    private static let emptying = "restart this member with an empty data directory (with Helm, delete its claim and its pod)"

    private var forcing: String {
        let isSpent = settings.force != nil
        return "\(isSpent ? "remove the spent force setting, restart, and then " : "")restart the member with the best copy with "
            + "--force-new-cluster-on NAME (with Helm, set forceNewClusterOn and delete that pod)"
    }

    var obstacle: String? {
        guard isAutomatic else { return nil }
        if let hold = record.hold { return "this member is held: \(explanation(of: hold)). See docs/operate/startup.md" }
        if let rejoinAt, now < rejoinAt {
            return "this member was removed. Stop it, or it joins again in \(limits.rejoinPause.milliseconds / 1_000) s, because of "
                + "--bootstrap auto"
        }
        if !isRunning, hasAskedEnough, let name = awaitedStranger {
            return
                "\(name) is loading data that may be newer than this member's: waiting up to \(limits.silence.milliseconds / 1_000) s for it"
        }
        guard isRunning, now >= lastLedAt + limits.leaderless else { return nil }
        if node.wasRetired {
            return "this member was removed, and keeps its data until cluster \(cluster) has a leader again. If that cluster is gone for "
                + "good, \(Self.emptying)"
        }
        if let rival = kin.first(where: \.hello.isLed), !fellows.contains(where: \.hello.isLed) {
            return "no leader is known: this member has data of cluster \(cluster), but \(rival.name) serves cluster \(rival.cluster). To "
                + "join that cluster, \(Self.emptying)"
        }
        guard node.configuration[node.hello.from] != nil || fellows.contains(where: \.hello.isLed) else {
            return "no leader is known, and this member has yet to receive the data of cluster \(cluster). Start its other members with "
                + "their data. If that cluster is gone for good, \(Self.emptying)"
        }
        return missingQuorum
    }

    private func explanation(of hold: Hold) -> String {
        let choice = "To follow it, \(Self.emptying). To keep this data instead, stop its members and move their data away, then \(forcing)"
        switch hold.cause {
        case .superseded: return "cluster \(hold.rival) has replaced its cluster \(cluster), and has newer data. \(choice)"
        case .outnumbered:
            return "the larger cluster \(hold.rival) serves, and has a place for each voter of its cluster \(cluster). \(choice)"
        case .diverged:
            return "its cluster has gone on without entries that this copy has committed, which may be acknowledged writes. \(choice)"
        case .behind where kin.contains(where: \.hello.isLed):
            return "its data is a copy from before the cluster grew, and another cluster serves now. \(choice)"
        case .behind:
            return "its data is a copy from before the cluster grew. Start the other members, and it joins them once they have a leader. "
                + "If they have lost their quorum for good, \(forcing), and empty the others"
        }
    }

    private var missingQuorum: String? {
        let missing = node.voters.filter { $0.id != node.hello.from }.compactMap { voter -> String? in
            if let fellow = fellows.first(where: { $0.hello.from == voter.id }) {
                if dispute(with: fellow) != nil { return "\(voter.name) has committed different entries" }
                return fellow.isHeld ? "\(voter.name) is held" : fellow.isRemoved ? "\(voter.name) was removed" : nil
            }
            if canvass.testimonies.contains(where: { $0.name == voter.name }) { return "\(voter.name) has another data directory" }
            let isListed = settings.founders.contains { $0.name == voter.name }
            return "\(voter.name) \(isListed ? "cannot be reached" : "is not in the list of members (with Helm, raise replicaCount)")"
        }
        guard !missing.isEmpty else { return nil }
        return """
            no leader is known: a quorum takes \(node.configuration.quorum) of \(node.voters.count) voters, but \
            \(missing.joined(separator: ", and ")). Start them with their data. If that is lost for good, \(forcing)
            """
    }

    func copyRefusal(at endpoint: String) -> String {
        """
        \(node.hello.name) is already running at \(endpoint), and \(settings.directory) is a copy of its directory. To move the member, \
        stop it before copying its directory. To add a member, start one with an empty data directory and --join. To run the copy as a \
        separate cluster, add --force-new-cluster
        """
    }

    mutating func noteRivals() {
        let found = strangers.map { "\($0.name) \($0.isHeld ? "is held with data of" : "belongs to") cluster \($0.cluster)" }
        guard isRunning, !found.isEmpty, limits.sabotage != .rivalNotReported else { return rivals = nil }
        let text = """
            a rival cluster answers: \(found.joined(separator: ", ")), while this member belongs to cluster \(cluster). Choose the one to \
            keep, and restart the other's members with empty data directories
            """
        if text != rivals { notes.append(.warning(text)) }
        rivals = text
    }

    /// Without `--bootstrap auto`, the operator or the installer decides.
    mutating func warnOfSuccessor() {
        if let found = successor(among: forks)?.rival, exchange(&warnedOf.successor, with: found) != found {
            notes.append(.warning("cluster \(found) has continued this member's cluster, and has taken writes: this data may be old"))
        }
        let answers = strangers.filter { node.configuration[name: $0.name]?.isVoter == true }.map(\.hello)
        guard let found = cluster.successor(among: answers, quorum: node.configuration.quorum) else { return }
        if exchange(&warnedOf.replacement, with: found) != found { notes.append(.replaced(by: found)) }
    }
}
