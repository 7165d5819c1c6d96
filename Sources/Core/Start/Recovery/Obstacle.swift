import Base
import Consensus
import Health
import Node

/// Why a member does not serve. `Remedy` says what to do about it. No text may contain a phrase of `Logger+Verdicts`, on which installers
/// erase the volume.
struct Obstacle {
    let cause: Diagnosis.Cause
    var text: String

    init(_ cause: Diagnosis.Cause, _ text: String) {
        self.cause = cause
        self.text = text
    }

    init(_ hold: Hold, of cluster: ClusterID) {
        let reason =
            switch hold.cause {
            case .superseded where hold.forkMs == 0: "its recovery choice gives up its cluster \(cluster) for cluster \(hold.rival)"
            case .superseded: "cluster \(hold.rival) has replaced its cluster \(cluster)"
            case .outnumbered: "the larger cluster \(hold.rival) serves, and has a place for each voter of its cluster \(cluster)"
            case .diverged: "its cluster has gone on without entries that this copy has committed, which may be acknowledged writes"
            case .behind: "its data is a copy from before the cluster grew. It joins the other members once they have a leader"
            }
        self.init(.held, "this member is held: \(reason)")
    }

    /// Ends the advice to remove or replace a member, which takes a quorum.
    static let withoutQuorum = "If the cluster has lost its quorum, follow the remedy in 'swiftwater status' instead"

    static func removal(from cluster: ClusterID) -> Obstacle {
        Obstacle(.removed, "this member was removed, and keeps its data until cluster \(cluster) has a leader again")
    }
}

extension Evidence {
    /// Why a member that may run has no leader.
    var missingLeader: Obstacle? {
        guard hasPassed, isLeaderless, !own.wasRetired else { return nil }
        if let incompatibility { return Obstacle(.noQuorum, "no leader is known: \(incompatibility)") }
        let hasLeader = fellows.contains(where: \.isLed)
        // The node says why it cannot reach a leader, except where members replace each other by themselves.
        if hasLeader, !settings.isAutomatic { return nil }
        if !hasLeader, let rival = ledRival {
            let text = "no leader is known: this member has data of cluster \(cluster), but \(rival.name) serves cluster \(rival.cluster)"
            return Obstacle(.noQuorum, text)
        }
        if !hasLeader, own.configuration[own.id] == nil {
            guard settings.isAutomatic || outset.joinedAt != nil, own.form == .intact else { return nil }
            return Obstacle(.noQuorum, "no leader is known, and this member has yet to receive the data of cluster \(cluster)")
        }
        let misdirections = misdirections
        if !misdirections.isEmpty { return Obstacle(.misdirected, "no leader is known: \(misdirections.joined(separator: ", and "))") }
        let missing = own.voters.filter { $0.id != own.id }.sorted { $0.name < $1.name }.compactMap { voter in
            absence(of: voter).map { "\(voter.name) \($0)" }
        }
        let need = "no leader is known: a quorum takes \(own.configuration.quorum) of \(own.voters.count) voters"
        return missing.isEmpty ? nil : Obstacle(.noQuorum, "\(need), but \(missing.joined(separator: ", and "))")
    }

    /// Why the voter does not count; nil if it does.
    private func absence(of voter: Configuration.Member) -> String? {
        if let fellow = fellows.first(where: { $0.hello.from == voter.id }) {
            if dispute(with: fellow) != nil { return "has committed different entries" }
            return fellow.isHeld ? "is held" : fellow.isRemoved ? "was removed" : nil
        }
        let contacts = roster.contacts.filter { $0.name == voter.name }
        if let busy = contacts.first(where: \.isBusy) {
            return busy.failure?.cause == .repairing ? "is repairing its disk" : "is loading its data"
        }
        if let refusal = contacts.compactMap(\.failure).first(where: \.isOfTLS) { return "refuses TLS (\(refusal.reason))" }
        if uncallable.contains(voter.name) { return "runs, but cannot be called" }
        if let other = contacts.compactMap(\.hello).first {
            guard other.name != voter.name else { return "has another data directory" }
            return "has lost its address to '\(other.name.abridged)', which is not in this cluster"
        }
        return settings.lists(voter.name) ? "cannot be reached" : "is not in the list of members"
    }

    /// The voters that have not answered, and at whose addresses other members of the cluster have. They may well be running.
    var misdirections: [String] {
        let found = fellows.map(\.hello.from)
        return own.voters.filter { $0.id != own.id && !found.contains($0.id) }.compactMap { voter in
            let answers = relevantAnswers.filter { $0.name == voter.name }
            let isWrong = answers.allSatisfy { $0.hello.name != voter.name && $0.hello.from != voter.id }
            return isWrong ? answers.first.map { "'\($0.hello.name.abridged)' answers at the address of \(voter.name)" } : nil
        }
    }

    /// The members that have just greeted this one, and so are running, but do not answer its calls.
    var uncallable: [String] {
        callers.filter { caller in
            let isHeard =
                roster.contacts.contains { $0.name == caller.name && $0.isBusy } || relevantAnswers.contains { $0.name == caller.name }
            return now < caller.at + limits.leaderless && !isHeard
        }.map(\.name)
    }

    func copyRefusal(at endpoint: String) -> String {
        """
        \(own.name) is already running at \(endpoint), and \(settings.directory) is a copy of its directory. To move the member, \
        stop it before copying its directory. To add a member, start one with an empty data directory and --join. To run the copy as a \
        separate cluster, add --force-new-cluster
        """
    }
}
