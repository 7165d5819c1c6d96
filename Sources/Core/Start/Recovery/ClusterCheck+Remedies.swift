import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// Derives the remedies from the roster and the archive. Members that see the same offer the same codes.
extension ClusterCheck {
    var remedies: [Remedy] {
        guard !own.isLed else { return remediesWhileServing }
        guard record.hold != nil && hasAskedEnough || now >= activity.lastLedAt + limits.leaderless else { return [] }
        if let leader = ledSuccessor ?? (record.hold == nil ? nil : ledRival) { return [.follow(joining(leader))] }
        if let code = settings.followCode, isReplaced(by: code) { return [.unset(code)] }
        let attendance = attendance
        let absent = attendance.absent
        let areListed = !isAutomatic || absent.allSatisfy { name in settings.founders.contains { $0.name == name } }
        let starting = absent.isEmpty ? [] : [Remedy.start(absent, areListed: areListed)]
        if let leader = fellows.first(where: \.isLed) {
            if record.hold?.cause == .diverged { return [.follow(joining(leader))] }
            return isAutomatic ? starting : []
        }
        if let pause { return [.wait(pause)] }
        guard !attendance.canElect, isInformed else { return starting }
        return starting + waysOut + (ledRival.map { [.follow(joining($0))] } ?? [])
    }

    private var waysOut: [Remedy] {
        if settings.archive == nil, let reader = fellows.first(where: { $0.hello.features.sources == .archive }) {
            return [.wait(.archiveReader(reader.name))]
        }
        guard let best = rebuilds.first else { return [.restore(archived: nil)] }
        let restoring = archivedSuccessors.last.map { [Remedy.restore(archived: $0.cluster)] } ?? []
        return restoring + (hasRebuildFailed ? rebuilds : [best]).map(Remedy.rebuild)
    }

    /// It has asked every member and the archive since the cluster last had a leader.
    private var isInformed: Bool {
        let askedFrom = activity.lastLedAt == beganAt ? beganAt : activity.lastLedAt + limits.leaderless
        let knowsArchive = settings.archive == nil || listedAt.map { $0 >= askedFrom } ?? false
        // The member with the best copy is silent while it restarts with its code. Nobody must offer a second one meanwhile.
        let best = reachableCopies.map(\.state.end).max() ?? .start
        let missesBest = roster.contacts.contains { contact in
            guard contact.failure != nil, !contact.isBusy, let last = contact.lastCopy else { return false }
            return last.end >= best && last.at >= askedFrom && now < last.at + limits.rebuildPatience
        }
        return roster.haveExpectedCallsEnded && !missesBest && (knowsArchive || now >= activity.lastLedAt + limits.rebuildPatience)
    }

    // MARK: Rebuilding

    /// Why the best copy is not known yet.
    var pause: Remedy.Pause? {
        let found = fellows.map(\.hello.name)
        let unanswered = roster.contacts.filter { contact in !found.contains(contact.name) && own.configuration[name: contact.name] != nil }
        let busy = unanswered.filter { contact in
            guard let answer = contact.busyAnswer else { return contact.isBusy }
            return answer.cluster == cluster && answer.hello.features.busy != .damaged
        }
        let refusing = unanswered.filter { $0.failure?.isOfTLS == true }
        if let first = successors.first { return .successor(first.cluster, successors.filter { $0.cluster == first.cluster }.map(\.name)) }
        if !refusing.isEmpty { return .certificates(refusing.map(\.name)) }
        if !misdirections.isEmpty || !uncallable.isEmpty { return .addresses }
        return busy.isEmpty && !isRepairing ? nil : .busy((isRepairing ? [own.name] : []) + busy.map(\.name))
    }

    /// The members that have just greeted this one, and so are running, but do not answer its calls.
    var uncallable: [String] {
        callers.filter { caller in
            now < caller.at + limits.leaderless && roster.contacts.allSatisfy { $0.name != caller.name || $0.hello == nil && !$0.isBusy }
        }.map(\.name)
    }

    /// The best first. If that is from the archive, the second does without it.
    var rebuilds: [Remedy.Rebuild] {
        var members = reachableCopies
        if limits.sabotage == .damagedCopyIgnored, !members.allSatisfy(\.isDamaged) { members.removeAll(where: \.isDamaged) }
        guard let best = Copies(all: members).best else { return [] }
        let better = (isArchiveReadable ? archivedCopy : nil).flatMap { $0.state.end > best.state.end ? $0.state : nil }
        var offers: [Remedy.Rebuild] = []
        if let better, let timeline = relatives?.ownTimeline, let reader = Copies(all: members.filter { $0.sources == .archive }).best {
            offers.append(rebuild(on: reader, from: timeline, better: better))
        }
        if best.state.end.index > 0 { offers.append(rebuild(on: best, from: nil, better: better)) }
        return offers
    }

    /// `better`: what the archive has, if that is more than any member has.
    private func rebuild(on holder: Copies.Copy, from timeline: Timeline?, better: CopyState?) -> Remedy.Rebuild {
        let rival = holder.hold.flatMap { $0.rival == cluster ? nil : $0.rival }
        let archived = archivedSuccessors
        var facts = [timeline?.description ?? "directory", "\(rival ?? 0)", "\(better?.end.term ?? 0) \(better?.end.index ?? 0)"]
        facts += ["\(holder.hold?.forkMs ?? 0)"] + archived.map { "\($0.cluster) \($0.end)" }
        let prefix = Remedy.Rebuild.prefix(for: holder.id, of: cluster, endingAt: holder.state.end)
        let isArchiveUnread = settings.archive != nil && !isArchiveReadable
        return Remedy.Rebuild(
            member: holder.member ?? own.name, code: prefix + RecoveryChoice.code("", for: facts).suffix(6), timeline: timeline,
            copy: timeline == nil ? holder.state : better ?? holder.state, isDamaged: holder.isDamaged, needsUpgrade: holder.sources == nil,
            givenUp: archived.map(\.cluster).filter { $0 != rival } + (rival.map { [$0] } ?? []),
            passesOverArchive: timeline == nil && (better != nil || isArchiveUnread))
    }

    /// The descendants in the archive that have taken writes, and that this cluster has not outlived. The oldest comes first.
    private var archivedSuccessors: [(cluster: ClusterID, end: Index)] {
        let found = (isArchiveReadable ? relatives?.descendants ?? [] : []).filter { descendant in
            descendant.lineage.forkMs(from: cluster).map { descendant.lineage.hasWrites(since: $0) && !hasOutlived(forkMs: $0) } ?? false
        }
        return found.sorted { $0.lineage.beganMs < $1.lineage.beganMs }.map { ($0.cluster, $0.end?.index ?? 0) }
    }

    // MARK: Following

    /// The members of descendants that this cluster has not outlived, and that have not given way to it.
    private var successors: [PeerAnswer] {
        witnesses.filter { witness in
            guard let theirs = witness.record, let forkMs = theirs.lineage.forkMs(from: cluster) else { return false }
            return !hasOutlived(forkMs: forkMs) && theirs.hold?.rival != cluster
        }
    }

    var ledSuccessor: PeerAnswer? { rivalsOfOwner.first { $0.isLed && $0.record?.lineage.forkMs(from: cluster) != nil } }
    var ledRival: PeerAnswer? { rivalsOfOwner.first { $0.isLed && !isBystander($0) } }

    /// Whether the code forbids this member to vote.
    func isReplaced(by code: FollowCode) -> Bool { code.cluster != cluster && code.replaces(cluster) }

    /// How this member, and those with the same data, join the witness's cluster.
    func joining(_ witness: PeerAnswer) -> Remedy.Follow {
        let fork = witness.cluster == cluster ? dispute(with: witness)?.lowerBound ?? own.copy.end.index : nil
        let others = fork == nil ? (fellows + roster.busyAnswers.filter { $0.cluster == cluster }).map(\.hello) : []
        let losesWrites = witness.record?.lineage.forkMs(from: cluster).map(hasOutlived) ?? true
        // The code for the parent serves all ancestors: see `isLeftBehind`.
        let replaced = losesWrites || own.isLed ? cluster : witness.record?.lineage.ancestors.first?.cluster ?? cluster
        var follow = Remedy.Follow(witness.hello, replacing: replaced, fork: fork, by: [own.hello] + others, settings)
        follow.losesWrites = losesWrites
        return follow
    }

    /// Beside a rival that serves too, the operator chooses.
    private var remediesWhileServing: [Remedy] {
        let rivals = rivalsOfOwner.filter { !isBystander($0) }
        guard let rival = ledRival ?? rivals.first else {
            guard awaitsFollowers, let parent = record.lineage.ancestors.first?.cluster else { return [] }
            return [.follow(Remedy.Follow(hello(to: 0), replacing: parent, by: [], settings))]
        }
        let members = rivals.filter { $0.cluster == rival.cluster }.map(\.hello)
        let isLeftBehind = !rival.isLed && record.lineage.forkMs(from: rival.cluster).map { $0 > rival.record?.activeMs ?? 0 } == true
        let replaced = isLeftBehind ? record.lineage.ancestors[0].cluster : rival.cluster
        var invitation = Remedy.Follow(hello(to: 0), replacing: replaced, by: members, settings)
        invitation.losesWrites = !isLeftBehind
        return [.follow(invitation)] + (rival.isLed ? [.follow(joining(rival))] : [])
    }
}
