import Base
import Consensus
import Health
import LogFormat

// A start on etcd's files.
extension Start {
    mutating func found(_ etcd: EtcdData) {
        guard let place else { preconditionFailure("a member listens before it reads etcd's files") }
        let found = Conversion(etcd, at: place, settings)
        phase = .converting(found)
        if etcd.isAlone ? found.isRestored : history.mustForce { return convertAlone() }
        if found.isRestored {
            agenda = [.digestEtcd(WorkReply { $0.digested($1) })]
        } else {
            beginCheck(of: DataSummary(etcd, found.hello))
        }
    }

    private mutating func digested(_ claim: RestoreClaim) {
        phase.conversion?.digested(claim)
        if let conversion = phase.conversion { beginCheck(of: DataSummary(conversion.etcd, conversion.hello)) }
    }

    /// The record comes first. If the conversion is interrupted, it names a cluster that never began, and is ignored.
    /// A rebuild brings its own record, and the base of its log.
    mutating func convertAlone(as rebuilt: StartRecord? = nil, jumpingTo base: Index? = nil) {
        guard var conversion = phase.conversion else { return }
        let etcd = conversion.etcd
        var record = rebuilt ?? successor(of: self.record(of: etcd.cluster), after: etcd.copy.end.index.next, dataMs: forcedDataMs)
        record.leave(etcd.members, as: etcd.copy.member)
        conversion.isForced = rebuilt == nil && !etcd.isAlone
        phase = .converting(conversion)
        carryOut(conversion.alone(in: record.cluster, jump: base.map { ConversionPlan.Jump(base: $0, nowMs: wallMs) }))
        guard !etcd.isAlone, !agenda.isEmpty else { return }
        directory.record = record
        history.hasChosenCluster = true
        agenda.insert(.save(record, .done), at: 0)
    }

    /// After `ClusterCheck` has let the member go on.
    mutating func convert(_ check: ClusterCheck) {
        if let incompatibility = check.evidence.incompatibility { return carryOut(.wait(incompatibility)) }
        let newCluster = ClusterID(max(dice.next(), 1))
        if let step = phase.conversion?.decide(check.evidence.roster, newCluster: newCluster, now: now) { carryOut(step) }
    }

    private mutating func carryOut(_ step: Conversion.Step) {
        switch step {
        case .wait(let text):
            guard let text, let check = phase.check, now >= check.evidence.outset.at + .seconds(1) else { return }
            show(Obstacle(.converting, text), check.conversion?.restore == nil ? recovery(by: check).remedies : [])
        case .work(let work): agenda = [work]
        case .refuse(let refusal, let note):
            if let note { report(note) }
            if refusal == phase.conversion?.notAMember { show(nil, [.clearEarlierData]) }
            verdict = .refuse(refusal)
        }
    }

    /// The directory now holds the converted store, or this member is to join with an empty one.
    mutating func finishConversion() {
        let conversion = phase.conversion
        if conversion?.isForced == true, let cluster = directory.record?.cluster { report(.forced(cluster)) }
        endCheck()
        // The peers of a restored member learn of the new cluster from it, also while it loads the store.
        if let conversion, conversion.restore != nil { phase = .converting(conversion) }
        history.mustForce = false
        agenda += [.markForce(isSpent: settings.forcesNewCluster, .done), .recover(loadsStore: true)]
    }
}
