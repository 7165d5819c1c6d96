import Archive
import Base
import Consensus
import Health
import Node

/// The rules of `--bootstrap auto`, where nobody tends the directory, and the cluster token tells production from its copies.
struct AutomaticRules: StartRules {
    func ruling(on evidence: Evidence) -> Ruling {
        if let ruling = rulingOnCopy(evidence) ?? rulingOnFollowCode(evidence, successor: successor(in: evidence)) { return ruling }
        let isConfirmed = evidence.isConfirmed(by: evidence.fellows.filter(\.isAwakeAndLed))
        if evidence.awaitsFirstAnswers, !hasAskedEnough(evidence), !isConfirmed { return .wait }
        if let ruling = rulingOnRetiredData(evidence) ?? rulingOfOwnCluster(evidence) { return ruling }
        if !isConfirmed, let hold = evidence.record.hold, hold.cause != .superseded || !evidence.hasOutlived(forkMs: hold.forkMs) {
            return .hold(hold)
        }
        if !isConfirmed, !evidence.activity.isAwake, let hold = successor(in: evidence) { return .hold(hold) }
        if let rival = largerRival(in: evidence) { return .hold(Hold(cause: .outnumbered, rival: rival)) }
        if evidence.awaitsFirstAnswers, let name = loadingStranger(in: evidence) { return .awaitLoading(name) }
        return .run
    }

    /// A claim that was scaled away before a restore. Its own cluster has let it go, and can no longer say so.
    private func rulingOnRetiredData(_ evidence: Evidence) -> Ruling? {
        guard evidence.own.wasRetired, !isPausing(evidence), let witness = evidence.ledSuccessor else { return nil }
        return .setAside(reason: "this member was removed from a cluster that another has continued", witness: witness)
    }

    /// Its own cluster may have gone on without it.
    private func rulingOfOwnCluster(_ evidence: Evidence) -> Ruling? {
        let own = evidence.own
        let fellows = evidence.fellows
        let diverged = Ruling.hold(Hold(cause: .diverged, rival: evidence.cluster))
        let remover = fellows.first(where: \.hasRemovedReceiver)
        // Only those count that differ from this member: after a rollback, one term can have two leaders.
        let others = fellows.filter { $0.isLed && (isAhead($0, of: evidence) || evidence.dispute(with: $0) != nil) }
        let overtaker = others.first { others.voters(beside: $0) >= $0.configuration.quorum }
        guard let witness = remover ?? overtaker ?? fellows.first(where: { isAhead($0, of: evidence) }) else {
            // The node would stop, and again after each restart.
            let voters = fellows.filter { !$0.isHeld && own.configuration[$0.hello.from]?.isVoter == true }
            return voters.count { evidence.dispute(with: $0) != nil } >= own.configuration.quorum ? diverged : nil
        }
        let lastWrite = max(own.node.lastWrite, evidence.outset.storedWrite)
        let losesWrites = evidence.dispute(with: witness).map { $0.lowerBound <= lastWrite } ?? false
        if losesWrites || evidence.record.hold?.cause == .diverged { return diverged }
        if remover != nil, !isAhead(witness, of: evidence) {
            return isPausing(evidence) ? nil : .setAside(reason: "the cluster has removed this member", witness: witness)
        }
        if remover == nil, overtaker == nil { return .hold(Hold(cause: .behind, rival: evidence.cluster)) }
        return .setAside(reason: "this member's data is an old copy, and its cluster has a quorum without it", witness: witness)
    }

    /// A sole voter commits every entry itself, so nobody else can have committed more.
    private func isAhead(_ fellow: PeerAnswer, of evidence: Evidence) -> Bool {
        let own = evidence.own
        guard own.isSoleVoter, !fellow.isHeld, !own.configuration.removed.contains(fellow.hello.from) else { return false }
        if fellow.hello.succession.through > own.node.lastIndex { return true }
        if fellow.configurationIndex > own.configurationIndex, evidence.dispute(with: fellow) != nil { return true }
        // A leader sends entries before it syncs them, so after a power cut its learner may have one uncommitted change that it has lost.
        let voters = fellow.configuration.voters
        let mayBeOwnProposal = own.configuration[fellow.hello.from] != nil && voters.contains(own.id) && voters.count <= 2
        return fellow.configurationIndex > own.node.lastIndex && !mayBeOwnProposal
    }

    /// A serving member that is removed is usually about to be stopped, so it does not join again at once.
    private func isPausing(_ evidence: Evidence) -> Bool {
        evidence.removedAt.map { evidence.now < $0 + evidence.limits.rejoinPause } ?? false
    }

    private func successor(in evidence: Evidence) -> Hold? { evidence.successor(where: \.hasWrites) }

    /// A rival that counts the addresses of all this cluster's voters as its own. A clone has other addresses.
    private func largerRival(in evidence: Evidence) -> ClusterID? {
        let own = evidence.own
        let rivals = evidence.rivals
        guard !rivals.isEmpty, !own.voters.isEmpty else { return nil }
        let voters = own.voters.map { $0.id == own.id ? own.hello.sender : $0 }
        return rivals.first { rival in
            rival.isAwakeAndLed && rivals.voters(beside: rival) > voters.count
                && voters.allSatisfy { rival.configuration.members.contains(where: $0.sharesAddress) }
        }?.cluster
    }

    /// A listed member that this sole voter does not know, and that is loading data. It may be that of the grown cluster.
    private func loadingStranger(in evidence: Evidence) -> String? {
        guard evidence.own.isSoleVoter, evidence.now < evidence.outset.at + evidence.limits.silence else { return nil }
        let busy = evidence.roster.contacts.filter { $0.role == .expected && $0.isBusy && evidence.own.configuration[name: $0.name] == nil }
        return busy.first { $0.busyAnswer.flatMap { evidence.record.lineage.forkMs(from: $0.cluster) } == nil }?.name
    }

    func obstacle(in evidence: Evidence) -> Obstacle? {
        if isPausing(evidence) {
            let seconds = evidence.limits.rejoinPause.milliseconds / 1_000
            return Obstacle(.removed, "this member was removed. Stop it, or it joins again in \(seconds) s, because of --bootstrap auto")
        }
        return evidence.hasPassed && evidence.isLeaderless && evidence.own.wasRetired ? .removal(from: evidence.cluster) : nil
    }

    /// The listed members and the archive have shown no successor, or a fellow knows that already.
    func wakes(_ evidence: Evidence) -> Bool {
        let hasHeardAll = evidence.haveAllAnswered && (evidence.archive.relatives != nil || evidence.settings.archive == nil)
        return hasHeardAll && successor(in: evidence) == nil || evidence.fellows.contains(where: \.isAwakeAndLed)
    }

    /// An entry or idle mark in the archive would make a waking cluster seem to have outlived its descendants.
    func mayArchive(_ evidence: Evidence) -> Bool {
        if evidence.activity.isAwake { return true }
        guard let descendants = evidence.archive.relatives?.descendants else { return false }
        return descendants.allSatisfy { evidence.hasOutlived(forkMs: $0.lineage.forkMs(from: evidence.cluster) ?? 0) }
    }

    // MARK: The evidence that the rules need

    /// The list comes first, because the original of a copied cluster may run at the recorded addresses.
    func places(for evidence: Evidence) -> [Roster.Place] {
        evidence.places(listing: evidence.settings.founders, isListPreferred: evidence.own.form != .etcd)
    }

    /// Members that restart on rolled-back volumes may elect a second leader for the present term.
    func asks(_ name: String, given evidence: Evidence) -> Bool {
        let asksAll = !evidence.activity.isAwake || !evidence.own.node.isSettled || evidence.now < evidence.restartSeenUntil
        return asksAll || !evidence.own.node.reached.contains(name)
    }

    /// The cluster may have grown since this copy of the data was made.
    func callsBack(fellow: Hello, given evidence: Evidence) -> Bool {
        evidence.own.configuration[fellow.from] == nil && fellow.counts(evidence.own.hello)
    }

    /// A leader keeps asking, to warn of a restore that would be blocked.
    func archiveQuestion(given evidence: Evidence) -> ArchiveQuestion? {
        let isWaking = !evidence.activity.isAwake
        let isLeader = evidence.own.node.isLeader
        guard evidence.archive.endedAt == nil || isWaking || isLeader else { return nil }
        let ancestors = isWaking && !evidence.isNew ? evidence.record.lineage.unchangedAncestors : []
        let forecast = isLeader && mayArchive(evidence) ? RestoreRequest(owner: evidence.owner, choice: evidence.settings.choice) : nil
        return ArchiveQuestion(cluster: evidence.cluster, owner: evidence.owner, ancestors: ancestors, forecast: forecast)
    }

    func hasAskedEnough(_ evidence: Evidence) -> Bool {
        let hasListed = evidence.archive.endedAt != nil || evidence.settings.archive == nil
        return evidence.haveAllAnswered && hasListed || evidence.now >= evidence.outset.at + evidence.limits.firstAnswers
    }
}
