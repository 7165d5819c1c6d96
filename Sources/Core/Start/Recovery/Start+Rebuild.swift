import Archive
@_spi(Sabotage) import Base
import Consensus
import Health
import LogFormat

// A rebuild writes the new cluster's files as a draft, and asks the others once more. Only then does it mark the old files to be set aside.
// Until that mark, a crash or a failure changes nothing.
extension Start {
    package var isAskedToRebuild: Bool { !history.hasCancelledRebuild && phase.check?.evidence.isAskedToRebuild == true }

    /// A rebuild waits for silent members or the archive, and goes on by itself.
    package var isWaitingForSilence: Bool { isAskedToRebuild && remedies.isEmpty }

    mutating func weighRebuild(_ check: ClusterCheck) {
        verdict = .wait
        switch recovery(by: check).rebuildOutlook {
        case .cancel(let reason):
            report(.warning("ignoring the recovery choice: \(reason)"))
            phase.check?.evidence.outdateRebuildCode()
            cancelRebuild()
        case .wait(let text): if let text { show(Obstacle(.rebuilding, text)) }
        case .proceed(let offer):
            show(nil)
            guard let plan = check.draft else { return draft(offer, check.evidence) }
            let record = rebuiltRecord(plan.identity.cluster, after: plan.base, offer, check.evidence)
            verdict = .startOver(.rebuild(check.evidence.own.id, record, spendsForce: settings.forcesNewCluster))
        }
    }

    private mutating func draft(_ offer: Remedy.Rebuild, _ evidence: Evidence) {
        report(.warning("rebuilding the cluster from \(offer.timeline.map { "timeline \($0) of the archive" } ?? "this member's data")"))
        for doubt in offer.doubts { report(.warning(doubt)) }
        let own = evidence.own
        let base = RestoredCluster.base(behind: max(offer.copy.end.index, offer.copy.committed), nowMs: wallMs)
        let cluster = ClusterID(max(dice.next(), 1))
        if own.form == .etcd, offer.timeline == nil {
            return convertAlone(as: rebuiltRecord(cluster, after: base, offer, evidence), jumpingTo: base)
        }
        let identity = Identity(member: own.id, name: own.name, cluster: cluster, configuration: own.configurationAlone.encode())
        let plan = RebuildPlan(identity: identity, offer: offer, base: base, sabotage: sabotage)
        phase.check.update { $0.draft = plan }
        let reply = WorkReply<String?> { start, failure in
            // The draft may have taken minutes.
            start.phase.check.update { $0.evidence.roster = Roster() }
            guard let failure else { return }
            start.report(.warning(failure))
            start.history.rebuildFailure = failure
            start.cancelRebuild()
        }
        agenda = [.draft(plan, reply)]
    }

    private mutating func rebuiltRecord(_ cluster: ClusterID, after base: Index, _ offer: Remedy.Rebuild, _ old: Evidence) -> StartRecord {
        // No copy has grown since the start, or a leader would have cancelled the rebuild.
        let dataMs = old.latestDataMs + (now - old.outset.at).milliseconds
        var record = successor(of: old.record, after: base, dataMs: dataMs, as: cluster)
        record.lineage.replace(offer.givenUp)
        record.leave(old.own.recorded, as: old.own.id)
        // The operator has chosen this cluster, so it holds the old members from the start, and not only after a client's write.
        record.lineage.note(writeAt: base.next)
        let step = settings.choice.deployment.step(setting: "\(FollowCode(cluster, replacing: old.cluster))")
        report(.warning("the rebuilt cluster is \(cluster). Once it serves, \(step)"))
        return record
    }

    /// For the rest of this start.
    private mutating func cancelRebuild() {
        show(nil)
        history.hasCancelledRebuild = true
        guard let check = phase.check, check.draft != nil else { return }
        agenda = [.discardDraft(.done)]
        // The draft has taken the place of the node in memory.
        guard check.evidence.own.form == .intact else { return }
        endCheck()
        agenda.append(.recover(loadsStore: true))
    }
}

extension DataSummary {
    /// The first configuration of the cluster that this member rebuilds.
    fileprivate var configurationAlone: Configuration {
        var member = configuration[id] ?? Configuration.Member(id: id, name: name, address: hello.address)
        if member.address != hello.address { member.peerURLs = [] }
        member.name = name
        member.address = hello.address
        member.standing = .voter
        return Configuration(members: [member])
    }
}
