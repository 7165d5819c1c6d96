import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// The rules for a member with data. The first that matches wins.
extension Vigil {
    mutating func decide(waitsForAnswers: Bool) -> StartVerdict {
        if case .sought = original { return .wait }
        // Two processes with one identity could vote twice.
        if case .running(let endpoint) = original, limits.sabotage != .copyRuns { return .refuse(.identity(copyRefusal(at: endpoint))) }
        if isRunning { keepTime() }
        noteRivals()
        if isAutomatic {
            let isConfirmed = !node.isSoleVoter && fellows.contains { $0.isAwakeAndLed && dispute(with: $0) == nil }
            guard isRunning || hasAskedEnough || isConfirmed || !waitsForAnswers else { return .wait }
            if let verdict = compareWithOwnCluster() { return verdict }
            if isConfirmed || record.hold.map({ $0.cause == .superseded && $0.forkMs <= record.activeMs }) == true { record.hold = nil }
            if let hold = record.hold ?? (isAwake || isConfirmed ? nil : successor(among: forks)) ?? largerRival { return impose(hold) }
            if !isRunning, waitsForAnswers, awaitedStranger != nil { return .wait }
        } else {
            warnOfSuccessor()
        }
        isRunning = true
        return .run
    }

    private mutating func impose(_ hold: Hold) -> StartVerdict {
        record.hold = hold
        return isRunning ? .startOver(.hold(record)) : .hold(hold)
    }

    // MARK: Its own cluster has gone on without it

    func dispute(with fellow: Testimony) -> ClosedRange<Index>? {
        node.hello.succession.entries(contradictedBy: fellow.hello.succession)
    }

    /// A sole voter commits every entry itself, so nobody else can have committed more.
    private func isAhead(_ fellow: Testimony) -> Bool {
        guard node.isSoleVoter, !fellow.isHeld, !node.configuration.removed.contains(fellow.hello.from),
            limits.sabotage != .soleVoterAsksNobody
        else { return false }
        // A leader sends entries before it syncs them, so after a power cut its learner may have one uncommitted change that it has lost.
        let voters = fellow.configuration.voters
        let mayBeOwnProposal = node.configuration[fellow.hello.from] != nil && voters.contains(node.hello.from) && voters.count <= 2
        return fellow.hello.succession.through > node.lastIndex || fellow.configurationIndex > node.lastIndex && !mayBeOwnProposal
            || fellow.configurationIndex > node.hello.configuration?.index ?? 0 && dispute(with: fellow) != nil
    }

    /// A listed member that this sole voter does not know, and that is loading data. It may be that of the grown cluster.
    var awaitedStranger: String? {
        guard node.isSoleVoter, now < beganAt + limits.silence else { return nil }
        return canvass.contacts.first { $0.isExpected && $0.isLoading && node.configuration[name: $0.name] == nil }?.name
    }

    private mutating func compareWithOwnCluster() -> StartVerdict? {
        let fellows = fellows
        let led = fellows.filter(\.hello.isLed)
        let remover = led.first(where: \.hello.isReceiverRemoved)
        if node.hasHadPlace, rejoinAt == nil, remover != nil || node.isRemoved { rejoinAt = now + limits.rejoinPause }
        // A claim that was scaled away before a restore. Its own cluster has let it go, and can no longer say so.
        if node.wasRetired, now >= rejoinAt ?? .zero,
            kin.contains(where: { $0.hello.isLed && $0.record?.lineage.forkMs(from: cluster) != nil })
        {
            return .startOver(.setAside(node.hello.from, reason: "this member was removed from a cluster that another has continued"))
        }
        // Only those count that differ from this member: after a rollback, one term can have two leaders.
        let others = led.filter { isAhead($0) || dispute(with: $0) != nil }
        let overtaker = others.first { others.voters(beside: $0) >= $0.configuration.quorum }
        guard let witness = remover ?? overtaker ?? fellows.first(where: isAhead) else {
            // The node would stop, and again after each restart.
            let opponents = fellows.count { !$0.isHeld && node.configuration[$0.hello.from]?.isVoter == true && dispute(with: $0) != nil }
            return opponents >= node.configuration.quorum ? impose(Hold(cause: .diverged, rival: cluster)) : nil
        }
        let lastWrite = max(node.lastWrite, log.lastWrite?.index ?? log.unreadThrough)
        if record.hold?.cause == .diverged || dispute(with: witness).map({ $0.lowerBound <= lastWrite }) == true {
            return impose(Hold(cause: .diverged, rival: cluster))
        }
        if remover != nil, !isAhead(witness) {
            return now < rejoinAt ?? .zero ? nil : .startOver(.setAside(node.hello.from, reason: "the cluster has removed this member"))
        }
        guard remover != nil || overtaker != nil || limits.sabotage == .setAsideWithoutQuorum else {
            return impose(Hold(cause: .behind, rival: cluster))
        }
        return .startOver(.setAside(node.hello.from, reason: "this member's data is an old copy, and its cluster has a quorum without it"))
    }

    // MARK: Another cluster has taken its place

    /// A cluster of the same owner that descends from this one, stands at the address of one of its voters, or has resumed after it.
    struct Fork {
        let cluster: ClusterID
        let forkMs: UInt64
        let hasWrites: Bool
    }

    var forks: [Fork] {
        var found: [Fork] = []
        for rival in kin where limits.sabotage != .successorIgnored {
            guard let lineage = rival.record?.lineage else { continue }
            let isAtVoter = node.voters.contains { $0.name == rival.name }
            guard let forkMs = lineage.forkMs(from: cluster) ?? (isAtVoter ? lineage.beganMs : nil) else { continue }
            found.append(Fork(cluster: rival.cluster, forkMs: forkMs, hasWrites: lineage.hasWrites(since: forkMs)))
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
            found.append(Fork(cluster: hold.rival, forkMs: hold.forkMs, hasWrites: true))
        }
        return found
    }

    /// A cluster that has given way to this one does not count.
    func successor(among forks: [Fork]) -> Hold? {
        let found = forks.first { fork in
            fork.hasWrites && !hasOutlived(forkMs: fork.forkMs)
                && !kin.contains { $0.cluster == fork.cluster && $0.record?.hold?.rival == cluster }
        }
        return found.map { Hold(cause: .superseded, rival: $0.cluster, forkMs: $0.forkMs) }
    }

    /// A rival that counts the addresses of all this cluster's voters as its own. A clone has other addresses.
    private var largerRival: Hold? {
        let kin = kin
        guard !kin.isEmpty, !node.voters.isEmpty, limits.sabotage != .smallerRivalServes else { return nil }
        let voters = node.voters.map { $0.id == node.hello.from ? node.hello.sender : $0 }
        let rival = kin.first { rival in
            rival.isAwakeAndLed && kin.voters(beside: rival) > voters.count
                && voters.allSatisfy { rival.configuration.members.contains(where: $0.sharesAddress) }
        }
        return rival.map { Hold(cause: .outnumbered, rival: $0.cluster) }
    }

    // MARK: Its quorum

    enum Quorum {
        /// Its own cluster has one, or a rival that forcing would compete with.
        case present(ClusterID)
        case lost
        case unknown(silent: [String], patience: Interval)
    }

    var quorum: Quorum {
        let all =
            fellows.filter { !$0.isRemoved && (dispute(with: $0) == nil || $0.hello.isLed) } + [
                Testimony(hello(to: 0), at: node.hello.name)
            ]
        let newest = all.max { $0.configurationIndex < $1.configurationIndex } ?? all[0]
        let (present, needed) = (all.voters(beside: newest), newest.configuration.quorum)
        if present >= needed { return .present(cluster) }
        if let rival = kin.first(where: { kin.voters(beside: $0) >= $0.configuration.quorum }) { return .present(rival.cluster) }
        let silent = silentVoters(of: newest.configuration)
        let listed = silent.count { name in !isAutomatic || settings.founders.contains { $0.name == name } }
        let patience = present + listed >= needed ? limits.silence : limits.unlistedSilence
        // A large store may take longer than that to load.
        let isLost =
            hasAskedEnough && present + silent.count < needed || now >= beganAt + patience && !canvass.contacts.contains(where: \.isLoading)
        return isLost ? .lost : .unknown(silent: silent, patience: patience)
    }

    /// The other voters that have neither answered, nor been replaced at their addresses.
    private func silentVoters(of configuration: Configuration) -> [String] {
        configuration.members.filter { voter in
            voter.isVoter && voter.name != node.hello.name
                && !canvass.testimonies.contains { $0.hello.from == voter.id ? $0.cluster != 0 : $0.hello.name == voter.name }
        }.map(\.name)
    }
}
