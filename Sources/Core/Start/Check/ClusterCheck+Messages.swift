import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// What the operator reads. No obstacle may contain a phrase of `Logger+Verdicts`, on which installers erase the volume, or advise
// deleting data.
extension ClusterCheck {
    private var emptying: String {
        "move its data directory aside, and restart it with an empty data directory"
            + (isAutomatic ? " (with Helm, take a snapshot of its claim, and then delete the claim and the pod)" : "")
    }

    private func forcing(_ name: String) -> String {
        guard isAutomatic else { return "restart \(name) with --force-new-cluster, and add the others with new data directories" }
        return
            "restart \(name) with \(settings.spelling(of: "force-new-cluster-on", name)) (with Helm, set forceNewClusterOn and delete that pod)"
    }

    static func removal(from cluster: ClusterID) -> String {
        "this member was removed, and keeps its data until cluster \(cluster) has a leader again. If that cluster is gone for good, move "
            + "this member's data directory aside, and restart it with an empty data directory"
    }

    /// `ignoresForce`: the member has a force flag that will not act.
    func obstacle(ignoresForce: Bool) -> String? {
        guard let text = obstacle else { return nil }
        guard ignoresForce, let flag = settings.force, !own.isLed else { return text }
        return "\(text). \(flag.rawValue) is being ignored on \(own.name), because it acts only at the first start that has it. To force "
            + "again, first restart without it, or delete \(forceMarker) and restart"
    }

    private var obstacle: String? {
        if let hold = record.hold { return "this member is held: \(explanation(of: hold)). See docs/operate/startup.md" }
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
        if let rival = rivalsOfOwner.first(where: { $0.isLed && !isBystander($0) }), !hasLeader {
            return "no leader is known: this member has data of cluster \(cluster), but \(rival.name) serves cluster \(rival.cluster). To "
                + "join that cluster, \(emptying)"
        }
        guard own.configuration[own.id] == nil, !hasLeader else { return missingQuorum(hasLeader: hasLeader) }
        guard isAutomatic, own.form == .intact else { return nil }
        return "no leader is known, and this member has yet to receive the data of cluster \(cluster). Start its other members with "
            + "their data. If that cluster is gone for good, \(emptying)"
    }

    private func explanation(of hold: Hold) -> String {
        // The members that have gone on without this one do not have "this data".
        let alike = hold.cause == .diverged ? [] : reachableCopies.all.filter { $0.member != nil && !$0.state.hasLeader }
        let forcing = forcing(Copies(all: alike).best?.member ?? own.name)
        let choice =
            "To follow it, \(isAutomatic ? "" : "add this member to that cluster, ")\(emptying). To keep this data instead, stop its members "
            + "and move their data away, then \(forcing)"
        switch hold.cause {
        case .superseded where !isAutomatic:
            return
                "one of its voters was forced or restored into cluster \(hold.rival), which has replaced its cluster \(cluster). \(choice)"
        case .superseded: return "cluster \(hold.rival) has replaced its cluster \(cluster), and has newer data. \(choice)"
        case .outnumbered:
            return "the larger cluster \(hold.rival) serves, and has a place for each voter of its cluster \(cluster). \(choice)"
        case .diverged:
            return "its cluster has gone on without entries that this copy has committed, which may be acknowledged writes. \(choice)"
        case .behind where rivalsOfOwner.contains(where: \.isLed):
            return "its data is a copy from before the cluster grew, and another cluster serves now. \(choice)"
        case .behind:
            return "its data is a copy from before the cluster grew. Start the other members, and it joins them once they have a leader. "
                + "If they have lost their quorum for good, \(forcing)"
        }
    }

    /// The voters that have not answered, and at whose addresses other members have. They may well be running.
    private var misdirections: [String] {
        let found = fellows.map(\.hello.from)
        return own.voters.filter { $0.id != own.id && !found.contains($0.id) }.compactMap { voter in
            let answers = roster.answers.filter { $0.name == voter.name }
            let isWrong = answers.allSatisfy { $0.hello.name != voter.name && $0.hello.from != voter.id }
            return isWrong ? answers.first.map { "'\($0.hello.name.abridged)' answers at the address of \(voter.name)" } : nil
        }
    }

    /// Starting the missing members comes first, because it loses nothing.
    private func missingQuorum(hasLeader: Bool) -> String? {
        let misdirections = misdirections
        if !misdirections.isEmpty, !hasLeader || isAutomatic {
            return "no leader is known: \(misdirections.joined(separator: ", and ")). Check DNS and the members' addresses"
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
            if contacts.contains(where: { $0.hello != nil }) { return "\(voter.name) has another data directory" }
            let isListed = !isAutomatic || settings.founders.contains { $0.name == voter.name }
            return "\(voter.name) \(isListed ? "cannot be reached" : "is not in the list of members (with Helm, raise replicaCount)")"
        }
        guard !missing.isEmpty, !hasLeader || isAutomatic else { return nil }
        let text = """
            no leader is known: a quorum takes \(own.configuration.quorum) of \(own.voters.count) voters, but \
            \(missing.joined(separator: ", and ")). Start them with their data
            """
        guard !hasLeader else { return text }
        let unread = settings.archive != nil && relatives == nil ? ["the archive cannot be read"] : []
        let known = (reachableCopies.all.map(\.text) + unread).joined(separator: "; ")
        let listing = known.isEmpty ? "" : "Of the copies within reach, \(known). "
        return "\(text), which loses nothing. \(listing)If their data is lost for good, so are any writes that only they held. "
            + wayToBest(of: reachableCopies).dropLast()
    }

    /// Whole sentences.
    func wayToBest(of copies: Copies) -> String {
        guard let best = copies.best else {
            return "No intact copy answers: 'swiftwater backup FILE --from \(settings.directory)' rescues what is readable."
        }
        guard let name = best.member else {
            guard isAutomatic else {
                return """
                    The best copy is the archive: stop the members, move their data directories aside, and run 'swiftwater restore \
                    \(settings.archive ?? "URL") --data-dir \(settings.directory) --name \(own.name) --advertise \(own.hello.address)'. \
                    Then \(forcing(own.name)).
                    """
            }
            let setting =
                settings.restoresArchive ? "" : "set \(settings.spelling(of: "archive-restore")) (with Helm, archive.restore), and "
            return "The best copy is the archive: to restore it, \(setting)for each member that has data, \(emptying)."
        }
        let repairing = roster.contacts.filter { $0.failure?.cause == .repairing }.map(\.name) + (own.form == .damaged ? [own.name] : [])
        let first = repairing.isEmpty ? "" : "stop \(repairing.sorted().joined(separator: ", ")), or move the damaged data aside, and then "
        return "The best copy is \(name)'s: to go on from it, \(first)\(forcing(name))."
    }

    func copyRefusal(at endpoint: String) -> String {
        """
        \(own.name) is already running at \(endpoint), and \(settings.directory) is a copy of its directory. To move the member, \
        stop it before copying its directory. To add a member, start one with an empty data directory and --join. To run the copy as a \
        separate cluster, add --force-new-cluster
        """
    }

    mutating func noteRivals() {
        let found = strangers.filter { !isBystander($0) }.map {
            "\($0.name) \($0.isHeld ? "is held with data of" : "belongs to") cluster \($0.cluster)"
        }
        guard hasPassed, !found.isEmpty, limits.sabotage != .rivalNotReported else {
            rivals = nil
            return
        }
        let text = """
            a rival cluster answers: \(found.joined(separator: ", ")), while this member belongs to cluster \(cluster). Choose the one to \
            keep, move the other's data directories aside, and restart its members with empty ones
            """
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
