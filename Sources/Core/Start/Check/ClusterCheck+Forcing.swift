import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// `--force-new-cluster-on` is in settings that are shared and rolled back, so it may be left over, or name the wrong member.
extension ClusterCheck {
    enum ForceOutlook {
        /// This cluster has a quorum: the member's own, or a rival that forcing would compete with.
        case needless(ClusterID)
        case wait(String?)
        case proceed(warning: String?)
    }

    /// Who is there, by the newest configuration that this member or a peer knows.
    private struct Attendance {
        let quorum: Int
        var present = 0
        /// The voters that have neither answered, nor been replaced at their addresses.
        var silent: [String] = []
    }

    private var attendance: Attendance {
        let counted = fellows.filter { !$0.isRemoved && (dispute(with: $0) == nil || $0.isLed) }
        let newer = counted.filter { $0.configurationIndex > own.hello.configuration?.index ?? 0 }
        let configuration = newer.max { $0.configurationIndex < $1.configurationIndex }?.configuration ?? own.configuration
        var found = Attendance(quorum: configuration.quorum)
        for voter in configuration.members where voter.isVoter {
            let isRepairing = roster.contacts.contains { $0.name == voter.name && $0.failure?.cause == .repairing }
            let answers = counted.contains { $0.hello.from == voter.id && !$0.isHeld }
            let isAccountedFor = roster.answers.contains { answer in
                answer.hello.from == voter.id ? answer.cluster != 0 || answer.belongs(to: cluster) : answer.hello.name == voter.name
            }
            if voter.id == own.id {
                if record.hold == nil { found.present += 1 }
            } else if answers || isRepairing {
                found.present += 1
            } else if !isAccountedFor {
                found.silent.append(voter.name)
            }
        }
        return found
    }

    var forceOutlook: ForceOutlook {
        guard limits.sabotage != .forcesBesideQuorum else { return .proceed(warning: nil) }
        let flag = StartSettings.Force.ifQuorumIsLost.rawValue
        let attendance = attendance
        if attendance.present >= attendance.quorum { return .needless(cluster) }
        if let rival = rivalsOfOwner.first(where: { rivalsOfOwner.voters(beside: $0) >= $0.configuration.quorum }) {
            return .needless(rival.cluster)
        }
        guard hasAskedEnough else { return .wait(nil) }
        let better = betterCopies
        let code = RecoveryChoice.code("force", for: ["\(cluster) \(own.id)"] + better.map(\.fact).sorted())
        if !better.isEmpty, !settings.choice.accepts(code) {
            return .wait(
                """
                \(flag) is waiting, because forcing would lose writes: \(Copies.text(own.name, own.copy)), but \
                \(better.map(\.text).joined(separator: ", and ")). \(wayToBest(of: knownCopies)) To force \(own.name) all the same, \
                and lose those writes, restart it with \(settings.choice.setting(code))
                """)
        }
        let silent = attendance.silent
        let listed = silent.count { name in !isAutomatic || settings.founders.contains { $0.name == name } }
        // Too few for a quorum may still have a better copy.
        var patience = attendance.present + listed >= attendance.quorum ? limits.silence : limits.unlistedSilence
        // A member that returns greets this one at once, but its answer may take seconds. A quorum elects a leader sooner than that.
        if silent.contains(where: callers.contains) { patience = patience + limits.unlistedSilence }
        if !silent.isEmpty, now < beganAt + patience {
            return .wait(
                """
                \(flag) waits up to \(patience.milliseconds / 1_000) s for \(silent.joined(separator: ", ")), and then forces a new cluster. \
                To prevent that, start those members, or stop this one
                """)
        }
        guard let archive = settings.archive, relatives == nil else { return .proceed(warning: nil) }
        guard now >= beganAt + limits.silence else {
            return .wait(
                "\(flag) waits up to \(limits.silence.milliseconds / 1_000) s for the archive \(archive), which may have a better copy")
        }
        return .proceed(warning: "forcing although the archive \(archive) cannot be read: it may hold writes that this member lacks")
    }

    /// What a force would pass over. `fact` changes when that copy grows.
    private var betterCopies: [(text: String, fact: String)] {
        var found: [(text: String, fact: String)] = []
        let best = knownCopies.all.filter { $0.state.end > own.copy.end || $0.committed > own.copy.end.index }.max {
            $0.state.end < $1.state.end
        }
        if let best, limits.sabotage != (best.member == nil ? .archivedCopyIgnored : .betterCopyIgnored) {
            found.append((best.text, "\(best.state.end.term) \(best.state.end.index)"))
        }
        // A large store may take longer to load than a silent member is waited for.
        for contact in roster.contacts where contact.isBusy {
            let state = contact.failure?.cause == .repairing ? "repairing its disk" : "loading its data"
            found.append(("\(contact.name) is \(state), and may have more", "\(contact.name) \(own.copy.end.index)"))
        }
        var descendants = (relatives?.descendants ?? []).map { (cluster: $0.cluster, lineage: $0.lineage, end: $0.end?.index ?? 0) }
        descendants += rivalsOfOwner.compactMap { rival in rival.record.map { (rival.cluster, $0.lineage, rival.copy.end.index) } }
        for descendant in descendants.sorted(by: { $0.end > $1.end }) {
            let text = "cluster \(descendant.cluster) has continued its cluster, and has taken writes"
            guard let forkMs = descendant.lineage.forkMs(from: cluster), descendant.lineage.hasWrites(since: forkMs),
                !hasOutlived(forkMs: forkMs), !found.contains(where: { $0.text == text })
            else { continue }
            found.append((text, "\(descendant.cluster) \(descendant.end)"))
        }
        return found
    }
}
