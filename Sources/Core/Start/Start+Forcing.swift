import Archive
@_spi(Sabotage) import Base
import LogFormat
import Node

// A force flag acts at the first start that has it. Left in a unit file, it would otherwise split the regrown cluster at each restart.
extension Start {
    mutating func reviewForceFlag() {
        guard let marker = directory.spentForce, sabotage != .forcesAgain else { return }
        guard let flag = force.take() else { return agenda.append(.markForce(isSpent: false)) }
        report(.warning("ignoring \(flag.rawValue), which the previous start had too. Remove the flag; to force again, delete \(marker)"))
    }

    mutating func spendForceFlag() { if force.take() != nil { agenda.append(.markForce(isSpent: true)) } }

    /// Also finishes a force that a crash has interrupted, whatever the flags say now.
    mutating func beginForcing(_ log: LogSummary) -> Bool {
        let cluster = log.identity.cluster
        if let begun = directory.record, begun.isForcing, [begun.cluster, begun.lineage.ancestors.first?.cluster].contains(cluster) {
            agenda = [.force(begun)]
        } else if log.first == nil {
            spendForceFlag()
        } else if force == .always {
            agenda = [.force(successor(of: record(of: cluster), log))]
        }
        return !agenda.isEmpty
    }

    /// A lone member gets a new ID too, because its directory may be a copy of one that still runs.
    mutating func successor(of old: StartRecord, _ log: LogSummary) -> StartRecord {
        let id = sabotage == .forceKeepsID && log.hasBeenAlone ? old.cluster : ClusterID(max(dice.next(), 1))
        var new = StartRecord(cluster: id, lineage: old.lineage.child(of: old.cluster, after: log.lastIndex))
        new.lineage.begin(atMs: max(wallMs, old.activeMs + 1, (old.hold?.forkMs ?? 0) + 1))
        new.isForcing = true
        return new
    }

    mutating func finishForcing(_ begun: StartRecord) {
        var record = begun
        record.isForcing = false
        if log?.identity.cluster == record.cluster { report(.forced(record.cluster)) }
        spendForceFlag()
        agenda.append(.save(record))
        (directory.record, hasChosenCluster) = (record, true)
    }

    mutating func refuseForcingDamage() {
        verdict = .refuse(
            .identity(
                "--force-new-cluster needs an intact data directory. 'swiftwater backup FILE --from \(settings.directory)' "
                    + "rescues what is readable (docs/operate/recovery.md)"))
    }

    /// `--force-new-cluster-on` stands in settings that are shared and rolled back, so it may be left over. True: it has yet to settle.
    mutating func weighForce(_ vigil: Vigil, _ log: LogSummary) -> Bool {
        guard let flag = force?.rawValue else { return false }
        switch sabotage == .forcesBesideQuorum ? .lost : vigil.quorum {
        case .present(let cluster):
            report(.warning("ignoring \(flag): a quorum of cluster \(cluster) answers. Remove the setting"))
            spendForceFlag()
        case .unknown(let silent, let patience):
            guard vigil.hasAskedEnough else { break }
            show(
                obstacle: """
                    \(flag) waits up to \(patience.milliseconds / 1_000) s for \(silent.joined(separator: ", ")), and then forces a new \
                    cluster. To prevent that, start those members, or stop this one
                    """)
        case .lost:
            (self.vigil, verdict) = (nil, .wait)
            show(obstacle: nil)
            agenda = [.recover(loadsStore: false), .force(successor(of: vigil.record, log))]
        }
        return true
    }
}
