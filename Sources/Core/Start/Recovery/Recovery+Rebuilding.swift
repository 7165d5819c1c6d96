import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// Which rebuilds are on offer, and whether the code in the settings is one of them. It may be left over, or be meant for another member.
extension Recovery {
    enum RebuildOutlook {
        case cancel(because: String)
        case wait(String?)
        case proceed(Remedy.Rebuild)
    }

    /// The best first. If that is from the archive, the second does without it.
    var rebuilds: [Remedy.Rebuild] {
        guard evidence.incompatibility == nil else { return [] }
        var members = evidence.reachableCopies
        if settings.limits.sabotage == .damagedCopyIgnored, !members.allSatisfy(\.isDamaged) { members.removeAll(where: \.isDamaged) }
        guard let best = members.best else { return [] }
        let better = evidence.archive.copy.flatMap { $0.end > best.state.end ? $0 : nil }
        var offers: [Remedy.Rebuild] = []
        if let better, let timeline = evidence.archive.relatives?.ownTimeline, let reader = members.filter({ $0.sources == .archive }).best
        {
            offers.append(rebuild(on: reader, from: timeline, better: better))
        }
        if best.state.end.index > 0 { offers.append(rebuild(on: best, from: nil, better: better)) }
        return offers
    }

    /// `better`: what the archive has, if that is more than any member has.
    private func rebuild(on holder: Copy, from timeline: Timeline?, better: CopyState?) -> Remedy.Rebuild {
        let rival = holder.hold.flatMap { $0.rival == cluster ? nil : $0.rival }
        let archived = archivedSuccessors
        var facts = [timeline?.description ?? "directory", "\(rival ?? 0)", "\(better?.end.term ?? 0) \(better?.end.index ?? 0)"]
        facts += ["\(holder.hold?.forkMs ?? 0)"] + archived.map { "\($0.cluster) \($0.end)" }
        let prefix = Remedy.Rebuild.prefix(for: holder.id, of: cluster, endingAt: holder.state.end)
        // A rival that can hold this member could hold the rebuilt cluster too.
        let competitors = evidence.rivals.filter { !evidence.isBystander($0) && (settings.isAutomatic || $0.cluster == rival) }
        let unusable = better == nil ? nil : "\(settings.archive ?? "") has later writes, which this rebuild does not restore"
        return Remedy.Rebuild(
            member: holder.name, code: prefix + RecoveryChoice.code("", for: facts).suffix(Remedy.Rebuild.factDigits), timeline: timeline,
            copy: timeline == nil ? holder.state : better ?? holder.state, isDamaged: holder.isDamaged,
            givenUp: archived.map(\.cluster).filter { $0 != rival } + (rival.map { [$0] } ?? []),
            archiveDoubt: timeline == nil ? evidence.archiveDoubt ?? unusable : nil, unheard: refusing,
            toStop: Set(competitors.filter { !$0.isHeld && !evidence.isRelative($0) }.map(\.name)).sorted())
    }

    /// The descendants in the archive that have taken writes, and that this cluster has not outlived. The oldest comes first.
    var archivedSuccessors: [(cluster: ClusterID, end: Index)] {
        let found = (evidence.archive.isReadable ? evidence.archive.relatives?.descendants ?? [] : []).filter { descendant in
            guard let forkMs = descendant.lineage.forkMs(from: cluster) else { return false }
            return descendant.lineage.hasWrites(since: forkMs) && !evidence.hasOutlived(forkMs: forkMs)
        }
        return found.sorted { $0.lineage.beganMs < $1.lineage.beganMs }.map { ($0.cluster, $0.end?.index ?? 0) }
    }

    var rebuildOutlook: RebuildOutlook {
        if let led = evidence.fellows.first(where: \.isLed) ?? evidence.ledSuccessor { return .cancel(because: "\(led.name) has a leader") }
        if let incompatibility = evidence.incompatibility { return .cancel(because: incompatibility) }
        let attendance = Attendance(evidence)
        if attendance.canElect { return .cancel(because: "a quorum of the cluster answers") }
        guard hasAskedEnough, evidence.roster.haveExpectedCallsEnded else { return .wait(nil) }
        let pause = pause
        if case .busy(let names) = pause { return .wait("the rebuild waits for \(names.joined(separator: ", ")) to read its data") }
        let offer = pause == nil ? rebuilds.first { $0.code == settings.choice.code } : nil
        let awaited = attendance.silent + (evidence.archiveDoubt == nil ? [] : ["the archive"])
        let patience = settings.limits.rebuildPatience
        if evidence.now < evidence.outset.at + patience, !awaited.isEmpty || offer == nil {
            let text = "the rebuild waits up to \(patience.milliseconds / 1_000) s for \(awaited.joined(separator: ", "))"
            return .wait(awaited.isEmpty ? nil : "\(text). To prevent it, start a quorum, or stop this member")
        }
        return offer.map(RebuildOutlook.proceed)
            ?? .cancel(because: "it is not on offer. It is mistyped, or the members or copies within reach have changed")
    }
}

extension Evidence {
    /// The code was made for this member, and for its data as it is now.
    var isAskedToRebuild: Bool {
        guard !hasPassed, let code = settings.choice.code else { return false }
        let prefix = Remedy.Rebuild.prefix(for: own.id, of: cluster, endingAt: own.copy.end)
        return code.hasPrefix(prefix) && code.count == prefix.count + Remedy.Rebuild.factDigits
    }

    /// A held member's log never grows. Once the other cluster has been seen working, a change of the hold makes the code stale instead.
    mutating func outdateRebuildCode() {
        guard let hold = record.hold, ledRival != nil, hold.cause != .superseded || hold.forkMs > 0 else { return }
        record.hold = Hold(cause: hold.cause, rival: hold.rival, forkMs: hold.forkMs + 1)
    }
}
