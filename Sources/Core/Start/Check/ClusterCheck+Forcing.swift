import Archive
@_spi(Sabotage) import Base
import Consensus
import Node

// `--force-new-cluster-on` is in settings that are shared and rolled back, so it may be left over, or name the wrong member.
extension ClusterCheck {
    enum ForceOutlook {
        /// This cluster has a quorum: the member's own, or a rival that forcing would compete with.
        case needless(ClusterID)
        /// With the code that lets it go on, if only that is missing.
        case wait(String?, code: String? = nil)
        case proceed(warning: String?)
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
        let silent = attendance.silent
        // In a cluster that was recovered before, the flag may have come back with a rollback, beside a quorum that is only cut off.
        let isRepeated = !silent.isEmpty && !record.lineage.ancestors.isEmpty
        let facts = better.isEmpty ? ["silence after \(own.copy.end.index)"] : better.map(\.fact).sorted()
        let code = RecoveryChoice.code("force", for: ["\(cluster) \(own.id)"] + facts)
        if !better.isEmpty || isRepeated, !settings.choice.accepts(code) {
            let loss = "would lose writes: \(Copies.text(own.name, own.copy)), but \(better.map(\.text).joined(separator: ", and "))"
            let doubt = "may split a cluster that was recovered before: \(silent.joined(separator: ", ")) may be serving"
            return .wait("\(flag) is waiting, because forcing \(better.isEmpty ? doubt : loss)", code: code)
        }
        let listed = silent.count { name in !isAutomatic || settings.founders.contains { $0.name == name } }
        // Too few for a quorum may still have a better copy.
        var patience = attendance.present + listed >= attendance.quorum ? limits.silence : limits.unlistedSilence
        // A member that returns greets this one at once, but its answer may take seconds. A quorum elects a leader sooner than that.
        if callers.contains(where: { silent.contains($0.name) }) { patience = patience + limits.unlistedSilence }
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
