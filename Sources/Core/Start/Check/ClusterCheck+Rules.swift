import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// The rules for a member with data. The first that matches wins.
extension ClusterCheck {
    mutating func decide(waitsForAnswers: Bool) -> StartVerdict {
        if let former = roster.ownFormerAddress {
            guard former.outcome != nil else { return .wait }
            // Two processes with one identity could vote twice.
            let isOwnIdentity = former.hello?.from == own.id && former.hello?.cluster == cluster
            if isOwnIdentity, former.hello?.features.startingProcess != process, limits.sabotage != .copyRuns {
                return .refuse(.identity(copyRefusal(at: former.endpoint)))
            }
        }
        if hasPassed, own.form == .intact { keepTime() }
        noteRivals()
        if let destination { return .startOver(.follow(own.id, destination)) }
        if let code = settings.followCode, isReplaced(by: code) {
            // Without a time of its own, the hold lapses as soon as the code is gone.
            let chosen = Hold(cause: .superseded, rival: code.cluster)
            return impose(record.hold.flatMap { $0.forkMs > 0 ? $0 : nil } ?? successor(among: forks) ?? chosen)
        }
        let leading = fellows.filter { isAutomatic ? $0.isAwakeAndLed : $0.isLed }
        let isConfirmed = !own.isSoleVoter && leading.contains { dispute(with: $0) == nil }
        let isWaiting = waitsForAnswers && !hasPassed
        if isWaiting, !hasAskedEnough, !isConfirmed { return .wait }
        let skipsComparison = own.form == .etcd && limits.sabotage == .convertsUnasked
        if isAutomatic, !skipsComparison, let verdict = compareWithOwnCluster() { return verdict }
        // Installers wait for the log line that says so, and the old cluster has no quorum left.
        let isReplaced = !isAutomatic && noteReplacement()
        if isConfirmed || isReplaced || record.hold.map(hasLapsed) == true { record.hold = nil }
        let successor = activity.isAwake || isConfirmed || isReplaced ? nil : successor(among: forks)
        if let hold = record.hold ?? successor ?? largerRival { return impose(hold) }
        if !isAutomatic { warnOfSuccessor() }
        if isAutomatic, isWaiting, awaitedStranger != nil { return .wait }
        hasPassed = true
        return .run
    }

    /// The other causes exist only under `--bootstrap auto`.
    private func hasLapsed(_ hold: Hold) -> Bool { hold.cause == .superseded ? hasOutlived(forkMs: hold.forkMs) : !isAutomatic }

    private mutating func impose(_ hold: Hold) -> StartVerdict {
        record.hold = hold
        return hasPassed ? .startOver(.hold(record)) : .hold(hold)
    }

    // MARK: Its own cluster has gone on without it

    func dispute(with fellow: PeerAnswer) -> ClosedRange<Index>? {
        own.hello.succession.entries(contradictedBy: fellow.hello.succession)
    }

    /// A sole voter commits every entry itself, so nobody else can have committed more.
    private func isAhead(_ fellow: PeerAnswer) -> Bool {
        guard own.isSoleVoter, !fellow.isHeld, !own.configuration.removed.contains(fellow.hello.from),
            limits.sabotage != .soleVoterAsksNobody
        else { return false }
        // A leader sends entries before it syncs them, so after a power cut its learner may have one uncommitted change that it has lost.
        let voters = fellow.configuration.voters
        let mayBeOwnProposal = own.configuration[fellow.hello.from] != nil && voters.contains(own.id) && voters.count <= 2
        return fellow.hello.succession.through > own.lastIndex || fellow.configurationIndex > own.lastIndex && !mayBeOwnProposal
            || fellow.configurationIndex > own.hello.configuration?.index ?? 0 && dispute(with: fellow) != nil
    }

    /// A listed member that this sole voter does not know, and that is loading data. It may be that of the grown cluster.
    var awaitedStranger: String? {
        guard own.isSoleVoter, now < beganAt + limits.silence else { return nil }
        let busy = roster.contacts.filter { $0.role == .expected && $0.isBusy && own.configuration[name: $0.name] == nil }
        return busy.first { $0.busyAnswer.flatMap { record.lineage.forkMs(from: $0.cluster) } == nil }?.name
    }

    private mutating func compareWithOwnCluster() -> StartVerdict? {
        let fellows = fellows
        let led = fellows.filter(\.isLed)
        let remover = led.first(where: \.hello.isReceiverRemoved)
        if own.hasHadPlace, rejoinAt == nil, remover != nil || own.isRemoved { rejoinAt = now + limits.rejoinPause }
        // A claim that was scaled away before a restore. Its own cluster has let it go, and can no longer say so.
        if own.wasRetired, now >= rejoinAt ?? .zero,
            rivalsOfOwner.contains(where: { $0.isLed && $0.record?.lineage.forkMs(from: cluster) != nil })
        {
            return .startOver(.setAside(own.id, reason: "this member was removed from a cluster that another has continued"))
        }
        // Only those count that differ from this member: after a rollback, one term can have two leaders.
        let others = led.filter { isAhead($0) || dispute(with: $0) != nil }
        let overtaker = others.first { others.voters(beside: $0) >= $0.configuration.quorum }
        guard let witness = remover ?? overtaker ?? fellows.first(where: isAhead) else {
            // The node would stop, and again after each restart.
            let opponents = fellows.count { !$0.isHeld && own.configuration[$0.hello.from]?.isVoter == true && dispute(with: $0) != nil }
            return opponents >= own.configuration.quorum ? impose(Hold(cause: .diverged, rival: cluster)) : nil
        }
        let lastWrite = max(own.lastWrite, storedWrite)
        if record.hold?.cause == .diverged || dispute(with: witness).map({ $0.lowerBound <= lastWrite }) == true {
            return impose(Hold(cause: .diverged, rival: cluster))
        }
        if remover != nil, !isAhead(witness) {
            return now < rejoinAt ?? .zero ? nil : .startOver(.setAside(own.id, reason: "the cluster has removed this member"))
        }
        guard remover != nil || overtaker != nil || limits.sabotage == .setAsideWithoutQuorum else {
            return impose(Hold(cause: .behind, rival: cluster))
        }
        return .startOver(.setAside(own.id, reason: "this member's data is an old copy, and its cluster has a quorum without it"))
    }

    // MARK: Another cluster has taken its place

    /// A cluster of the same owner that descends from this one, stands at the address of one of its voters, or has resumed after it.
    struct Fork {
        let cluster: ClusterID
        let forkMs: UInt64
        let hasWrites: Bool
        /// It descends from this cluster, or was restored since, and answers at the address of one of its members.
        var hasTakenMember = false
    }

    var forks: [Fork] {
        var found: [Fork] = []
        for rival in witnesses where limits.sabotage != .successorIgnored {
            guard let lineage = rival.record?.lineage else { continue }
            if let forkMs = chosenForkMs(of: rival) {
                found.append(Fork(cluster: rival.cluster, forkMs: forkMs, hasWrites: true, hasTakenMember: true))
            }
            // A stale name may lead anywhere. A cluster that has taken this one's place lists the address as its own.
            let isStray = isBystander(rival) && rival.hello.address != rival.endpoint.endpointAddress
            let isAtVoter = !isStray && own.voters.contains { $0.name == rival.name }
            guard let forkMs = lineage.forkMs(from: cluster) ?? (isAtVoter ? lineage.beganMs : nil) else { continue }
            let isAtLearner = !isStray && own.configuration[name: rival.name] != nil && limits.sabotage != .learnerForkIgnored
            // A backup names only its own cluster, which may be a descendant or an ancestor of this one.
            let isRestoredBackup = rival.hello.features.isRestored && !lineage.ancestors.isEmpty
            let mayDescend = lineage.forkMs(from: cluster) != nil || isRestoredBackup
            let hasTakenMember = (isAtVoter || isAtLearner) && rival.isExpected && mayDescend
            found.append(
                Fork(cluster: rival.cluster, forkMs: forkMs, hasWrites: lineage.hasWrites(since: forkMs), hasTakenMember: hasTakenMember))
        }
        for archived in relatives?.descendants ?? [] where limits.sabotage != .archivedSuccessorIgnored {
            guard let forkMs = archived.lineage.forkMs(from: cluster) else { continue }
            found.append(Fork(cluster: archived.cluster, forkMs: forkMs, hasWrites: archived.lineage.hasWrites(since: forkMs)))
        }
        // A volume that fails to mount twice uncovers the cluster that was restored in its place the first time.
        for ancestor in relatives?.ancestors ?? []
        where record.lineage.unchangedAncestors.contains(ancestor.cluster) && limits.sabotage != .archivedSuccessorIgnored {
            found.append(Fork(cluster: ancestor.cluster, forkMs: min(ancestor.lastMs, beganMs), hasWrites: true))
        }
        // A held member passes on what it has seen.
        for hold in fellows.compactMap(\.record?.hold) where hold.cause == .superseded {
            found.append(Fork(cluster: hold.rival, forkMs: hold.forkMs, hasWrites: true, hasTakenMember: true))
        }
        return found
    }

    /// A cluster that has given way to this one does not count. Without `--bootstrap auto`, no token tells a drill from a recovery, so it
    /// takes one of this cluster's own members. That one need not have written yet, because no rule would stop it later.
    func successor(among forks: [Fork]) -> Hold? {
        let found = forks.first { fork in
            (isAutomatic ? fork.hasWrites : fork.hasTakenMember && limits.sabotage != .forcedVoterIgnored)
                && !hasOutlived(forkMs: fork.forkMs)
                && !rivalsOfOwner.contains { $0.cluster == fork.cluster && $0.record?.hold?.rival == cluster }
        }
        return found.map { Hold(cause: .superseded, rival: $0.cluster, forkMs: $0.forkMs) }
    }

    /// A rival that counts the addresses of all this cluster's voters as its own. A clone has other addresses.
    private var largerRival: Hold? {
        let rivals = rivalsOfOwner
        guard isAutomatic, !rivals.isEmpty, !own.voters.isEmpty, limits.sabotage != .smallerRivalServes else { return nil }
        let voters = own.voters.map { $0.id == own.id ? own.hello.sender : $0 }
        let rival = rivals.first { rival in
            rival.isAwakeAndLed && rivals.voters(beside: rival) > voters.count
                && voters.allSatisfy { rival.configuration.members.contains(where: $0.sharesAddress) }
        }
        return rival.map { Hold(cause: .outnumbered, rival: $0.cluster) }
    }
}
