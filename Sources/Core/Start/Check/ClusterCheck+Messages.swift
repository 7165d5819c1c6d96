import Archive
@_spi(Sabotage) import Base
import Consensus
import Health
import Node

// Why a member does not serve. `Remedy` says what to do about it. No text may contain a phrase of `Logger+Verdicts`, on which installers
// erase the volume.
extension ClusterCheck {
    static func removal(from cluster: ClusterID) -> String {
        "this member was removed, and keeps its data until cluster \(cluster) has a leader again"
    }

    /// `ignoresForce`: the member has a force flag that will not act.
    func obstacle(ignoresForce: Bool) -> String? {
        guard let text = obstacle else { return nil }
        guard ignoresForce, settings.forcesNewCluster, !own.isLed else { return text }
        return
            "\(text). --force-new-cluster is being ignored on \(own.name), because it acts only at the first start that has it. To force "
            + "again, first restart without it, or delete \(forceMarker) and restart"
    }

    private var obstacle: String? {
        if let hold = record.hold { return "this member is held: \(explanation(of: hold))" }
        if let rejoinAt, now < rejoinAt {
            return "this member was removed. Stop it, or it joins again in \(limits.rejoinPause.milliseconds / 1_000) s, because of "
                + "--bootstrap auto"
        }
        if isAutomatic, !hasPassed, hasAskedEnough, let name = awaitedStranger {
            return
                "\(name) is loading data that may be newer than this member's: waiting up to \(limits.silence.milliseconds / 1_000) s for it"
        }
        guard hasPassed, now >= activity.lastLedAt + limits.leaderless else { return nil }
        if own.wasRetired { return isAutomatic ? Self.removal(from: cluster) : nil }
        let hasLeader = fellows.contains(where: \.isLed)
        if let rival = ledRival, !hasLeader {
            return "no leader is known: this member has data of cluster \(cluster), but \(rival.name) serves cluster \(rival.cluster)"
        }
        guard own.configuration[own.id] == nil, !hasLeader else { return missingQuorum(hasLeader: hasLeader) }
        guard isAutomatic || joinedAt != nil, own.form == .intact else { return nil }
        return "no leader is known, and this member has yet to receive the data of cluster \(cluster)"
    }

    private func explanation(of hold: Hold) -> String {
        switch hold.cause {
        case .superseded where hold.forkMs == 0: "its recovery choice gives up its cluster \(cluster) for cluster \(hold.rival)"
        case .superseded: "cluster \(hold.rival) has replaced its cluster \(cluster)"
        case .outnumbered: "the larger cluster \(hold.rival) serves, and has a place for each voter of its cluster \(cluster)"
        case .diverged: "its cluster has gone on without entries that this copy has committed, which may be acknowledged writes"
        case .behind: "its data is a copy from before the cluster grew. It joins the other members once they have a leader"
        }
    }

    /// The voters that have not answered, and at whose addresses other members have. They may well be running.
    var misdirections: [String] {
        let found = fellows.map(\.hello.from)
        return own.voters.filter { $0.id != own.id && !found.contains($0.id) }.compactMap { voter in
            let answers = roster.answers.filter { $0.name == voter.name }
            let isWrong = answers.allSatisfy { $0.hello.name != voter.name && $0.hello.from != voter.id }
            return isWrong ? answers.first.map { "'\($0.hello.name.abridged)' answers at the address of \(voter.name)" } : nil
        }
    }

    private func missingQuorum(hasLeader: Bool) -> String? {
        let misdirections = misdirections
        if !misdirections.isEmpty, !hasLeader || isAutomatic {
            return "no leader is known: \(misdirections.joined(separator: ", and "))"
        }
        let missing = own.voters.filter { $0.id != own.id }.sorted { $0.name < $1.name }.compactMap { voter -> String? in
            if let fellow = fellows.first(where: { $0.hello.from == voter.id }) {
                if dispute(with: fellow) != nil { return "\(voter.name) has committed different entries" }
                return fellow.isHeld ? "\(voter.name) is held" : fellow.isRemoved ? "\(voter.name) was removed" : nil
            }
            let contacts = roster.contacts.filter { $0.name == voter.name }
            if let busy = contacts.first(where: \.isBusy) {
                return "\(voter.name) is \(busy.failure?.cause == .repairing ? "repairing its disk" : "loading its data")"
            }
            if let refusal = contacts.compactMap(\.failure).first(where: \.isOfTLS) {
                return "\(voter.name) refuses TLS (\(refusal.reason))"
            }
            if contacts.contains(where: { $0.hello != nil }) { return "\(voter.name) has another data directory" }
            if uncallable.contains(voter.name) { return "\(voter.name) runs, but cannot be called" }
            let isListed = !isAutomatic || settings.founders.contains { $0.name == voter.name }
            return "\(voter.name) \(isListed ? "cannot be reached" : "is not in the list of members")"
        }
        guard !missing.isEmpty, !hasLeader || isAutomatic else { return nil }
        return "no leader is known: a quorum takes \(own.configuration.quorum) of \(own.voters.count) voters, but "
            + missing.joined(separator: ", and ")
    }

    func copyRefusal(at endpoint: String) -> String {
        """
        \(own.name) is already running at \(endpoint), and \(settings.directory) is a copy of its directory. To move the member, \
        stop it before copying its directory. To add a member, start one with an empty data directory and --join. To run the copy as a \
        separate cluster, add --force-new-cluster
        """
    }

    var rivalMembers: [Diagnosis.Rival] {
        rivals == nil ? [] : strangers.filter { !isBystander($0) }.map { .init(name: $0.name, cluster: $0.cluster, isHeld: $0.isHeld) }
    }

    mutating func noteRivals() {
        let found = strangers.filter { !isBystander($0) }.map {
            "\($0.name) \($0.isHeld ? "is held with data of" : "belongs to") cluster \($0.cluster)"
        }
        guard hasPassed, !found.isEmpty, limits.sabotage != .rivalNotReported else {
            rivals = nil
            return
        }
        let text = "a rival cluster answers: \(found.joined(separator: ", ")), while this member belongs to cluster \(cluster)"
        if text != rivals { notes.append(.warning(text)) }
        rivals = text
    }

    /// Without `--bootstrap auto`, the operator decides about a successor that has taken none of this cluster's voters.
    mutating func warnOfSuccessor() {
        guard let found = forks.first(where: { $0.hasWrites && !hasOutlived(forkMs: $0.forkMs) })?.cluster else { return }
        guard exchange(&warnedOf.successor, with: found) != found else { return }
        notes.append(.warning("cluster \(found) has continued this member's cluster, and has taken writes: this data may be old"))
    }

    /// Whether a quorum of the voters was forced or restored without this member. A conversion says so itself, as it exits.
    mutating func noteReplacement() -> Bool {
        let answers = strangers.filter { own.configuration[name: $0.name]?.isVoter == true }.map(\.hello)
        guard let found = cluster.successor(among: answers, quorum: own.configuration.quorum) else { return warnedOf.replacement != nil }
        if exchange(&warnedOf.replacement, with: found) != found, own.form != .etcd { notes.append(.replaced(by: found)) }
        return true
    }
}
