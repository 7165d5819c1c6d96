import Archive
import Base
import Consensus
import Node

/// Derives the remedies from the evidence. Members that see the same offer the same codes.
struct Recovery {
    let evidence: Evidence
    let hasAskedEnough: Bool
    /// The member's own repair may still succeed.
    let isRepairing: Bool
    let hasRebuildFailed: Bool

    var own: DataSummary { evidence.own }
    var cluster: ClusterID { evidence.cluster }
    var settings: StartSettings { evidence.settings }

    var remedies: [Remedy] {
        guard !own.isLed else { return remediesWhileServing }
        let hold = evidence.record.hold
        guard hold != nil && hasAskedEnough || evidence.isLeaderless else { return [] }
        if let leader = evidence.ledSuccessor ?? (hold == nil ? nil : evidence.ledRival) { return [.follow(evidence.joining(leader))] }
        if let code = evidence.replacingCode { return [.unset(code)] }
        let attendance = Attendance(evidence)
        let absent = attendance.absent
        let starting = absent.isEmpty ? [] : [Remedy.start(absent, areListed: absent.allSatisfy(settings.lists))]
        if let leader = evidence.fellows.first(where: \.isLed) {
            if hold?.cause == .diverged { return [.follow(evidence.joining(leader))] }
            return settings.isAutomatic ? starting : []
        }
        if let pause { return [.wait(pause)] }
        guard !attendance.canElect, isInformed else { return starting }
        return starting + waysOut + (evidence.ledRival.map { [.follow(evidence.joining($0))] } ?? [])
    }

    private var waysOut: [Remedy] {
        if settings.archive == nil, let reader = evidence.fellows.first(where: { $0.hello.features.sources == .archive }) {
            return [.wait(.archiveReader(reader.name))]
        }
        guard let best = rebuilds.first else { return [.restore(archived: nil)] }
        let restoring = archivedSuccessors.last.map { [Remedy.restore(archived: $0.cluster)] } ?? []
        return restoring + (hasRebuildFailed ? rebuilds : [best]).map(Remedy.rebuild)
    }

    /// It has asked every member and the archive since the cluster last had a leader.
    private var isInformed: Bool {
        let lastLedAt = evidence.activity.lastLedAt
        let patience = settings.limits.rebuildPatience
        let askedFrom = lastLedAt == evidence.outset.at ? lastLedAt : lastLedAt + settings.limits.leaderless
        let knowsArchive = settings.archive == nil || evidence.archive.endedAt.map { $0 >= askedFrom } ?? false
        // The member with the best copy is silent while it restarts with its code. Nobody must offer a second one meanwhile.
        let best = evidence.reachableCopies.best?.state.end ?? .start
        let missesBest = evidence.roster.contacts.contains { contact in
            guard contact.failure != nil, !contact.isBusy, let last = contact.lastCopy else { return false }
            return last.end >= best && last.at >= askedFrom && evidence.now < last.at + patience
        }
        return evidence.roster.haveExpectedCallsEnded && !missesBest && (knowsArchive || evidence.now >= lastLedAt + patience)
    }

    /// Why the best copy is not known yet.
    var pause: Remedy.Pause? {
        let found = evidence.fellows.map(\.hello.name)
        let unanswered = evidence.roster.contacts.filter { !found.contains($0.name) && own.configuration[name: $0.name] != nil }
        let busy = unanswered.filter { contact in
            guard let answer = contact.busyAnswer else { return contact.isBusy }
            return answer.cluster == cluster && answer.hello.features.busy != .damaged
        }
        let refusing = unanswered.filter { $0.failure?.isOfTLS == true }
        if let first = successors.first { return .successor(first.cluster, successors.filter { $0.cluster == first.cluster }.map(\.name)) }
        if !refusing.isEmpty { return .certificates(refusing.map(\.name)) }
        if !evidence.misdirections.isEmpty || !evidence.uncallable.isEmpty { return .addresses }
        return busy.isEmpty && !isRepairing ? nil : .busy((isRepairing ? [own.name] : []) + busy.map(\.name))
    }

    /// The members of descendants that this cluster has not outlived, and that have not given way to it.
    private var successors: [PeerAnswer] {
        evidence.witnesses.filter { witness in
            guard let forkMs = witness.forkMs(from: cluster) else { return false }
            return !evidence.hasOutlived(forkMs: forkMs) && witness.record?.hold?.rival != cluster
        }
    }

    /// Beside a rival that serves too, the operator chooses.
    private var remediesWhileServing: [Remedy] {
        let lineage = evidence.record.lineage
        let rivals = evidence.rivals.filter { !evidence.isBystander($0) }
        guard let rival = rivals.first(where: \.isLed) ?? rivals.first else {
            guard evidence.awaitsFollowers, let parent = lineage.ancestors.first?.cluster else { return [] }
            return [.follow(Remedy.Follow(evidence.hello(to: 0), replacing: parent, by: [], settings))]
        }
        let members = rivals.filter { $0.cluster == rival.cluster }.map(\.hello)
        let isLeftBehind = !rival.isLed && lineage.forkMs(from: rival.cluster).map { $0 > rival.record?.activeMs ?? 0 } == true
        let replaced = isLeftBehind ? lineage.ancestors[0].cluster : rival.cluster
        var invitation = Remedy.Follow(evidence.hello(to: 0), replacing: replaced, by: members, settings)
        invitation.losesWrites = !isLeftBehind
        return [.follow(invitation)] + (rival.isLed ? [.follow(evidence.joining(rival))] : [])
    }
}
