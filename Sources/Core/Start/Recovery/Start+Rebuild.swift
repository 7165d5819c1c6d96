import Archive
@_spi(Sabotage) import Base
import Consensus
import LogFormat

// A rebuild writes the new cluster's files as a draft, and asks the others once more. Only then does it mark the old files to be set aside.
// Until that mark, a crash or a failure changes nothing.
extension Start {
    enum RebuildPhase {
        case undecided
        case drafted(RebuildPlan)
        /// For the rest of this start, with the failure if there was one.
        case cancelled(failure: String?)
    }

    package var isAskedToRebuild: Bool { if case .cancelled = rebuild { false } else { check?.isAskedToRebuild == true } }

    /// A rebuild waits for silent members or the archive, and goes on by itself.
    package var isWaitingForSilence: Bool { isAskedToRebuild && remedies.isEmpty }

    /// True while a rebuild code has yet to settle.
    mutating func weighRebuild(_ check: ClusterCheck) -> Bool {
        guard isAskedToRebuild else { return false }
        verdict = .wait
        switch check.rebuildOutlook {
        case .cancel(let reason):
            report(.warning("ignoring the recovery choice: \(reason)"))
            self.check?.outdateRebuildCode()
            cancelRebuild(failure: nil)
        case .wait(let text): if let text { show(obstacle: text) }
        case .proceed(let offer):
            show(obstacle: nil)
            if case .drafted(let plan) = rebuild { commit(plan, offer, check) } else { draft(offer, check) }
        }
        return true
    }

    private mutating func draft(_ offer: Remedy.Rebuild, _ check: ClusterCheck) {
        report(.warning("rebuilding the cluster from \(offer.timeline.map { "timeline \($0) of the archive" } ?? "this member's data")"))
        let base = RestoredCluster.base(behind: max(offer.copy.end.index, offer.copy.committed), nowMs: wallMs)
        let cluster = ClusterID(max(dice.next(), 1))
        if check.own.form == .etcd, offer.timeline == nil {
            return convertAlone(as: rebuiltRecord(cluster, after: base, offer, check), jumpingTo: base)
        }
        let identity = Identity(
            member: check.own.id, name: check.own.name, cluster: cluster, configuration: check.configurationAlone.encode())
        let plan = RebuildPlan(identity: identity, offer: offer, base: base, sabotage: sabotage)
        rebuild = .drafted(plan)
        let reply = WorkReply<String?> { start, failure in
            // The draft may have taken minutes.
            start.check.update { $0.roster = Roster() }
            guard let failure else { return }
            start.report(.warning(failure))
            start.cancelRebuild(failure: failure)
        }
        agenda = [.draft(plan, reply)]
    }

    private mutating func commit(_ plan: RebuildPlan, _ offer: Remedy.Rebuild, _ check: ClusterCheck) {
        let record = rebuiltRecord(plan.identity.cluster, after: plan.base, offer, check)
        verdict = .startOver(.rebuild(check.own.id, record, spendsForce: settings.forcesNewCluster))
    }

    private mutating func rebuiltRecord(_ cluster: ClusterID, after base: Index, _ offer: Remedy.Rebuild, _ check: ClusterCheck)
        -> StartRecord
    {
        var record = successor(of: check.record, after: base, as: cluster)
        record.lineage.replace(offer.givenUp)
        // The operator has chosen this cluster, so it holds the old members from the start, and not only after a client's write.
        record.lineage.note(writeAt: base.next)
        let step = settings.choice.step(setting: "\(FollowCode(cluster, replacing: check.cluster))")
        report(.warning("the rebuilt cluster is \(cluster). Once it serves, \(step)"))
        return record
    }

    private mutating func cancelRebuild(failure: String?) {
        show(obstacle: nil)
        guard case .drafted = exchange(&rebuild, with: .cancelled(failure: failure)) else { return }
        agenda = [.discardDraft(.done)]
        // The draft has taken the place of the node in memory.
        guard check?.own.form == .intact else { return }
        endCheck()
        agenda.append(.recover(loadsStore: true))
    }

    var rebuildFailure: String? { if case .cancelled(let failure) = rebuild { failure } else { nil } }
}
