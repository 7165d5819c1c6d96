import Archive
@_spi(Sabotage) import Base
import Consensus
import LogFormat
import Node

// A force flag acts at the first start that has it. Left in a unit file, it would otherwise split the regrown cluster at each restart.
extension Start {
    mutating func reviewForceFlag() {
        guard directory.hasSpentForce, sabotage != .forcesAgain else { return }
        guard exchange(&history.mustForce, with: false) else { return agenda.append(.markForce(isSpent: false, .done)) }
        report(
            .warning(
                "ignoring --force-new-cluster, which the previous start had too. Remove the flag; to force again, delete \(directory.forceMarker)"
            ))
    }

    mutating func spendForceFlag() { if exchange(&history.mustForce, with: false) { agenda.append(.markForce(isSpent: true, .done)) } }

    /// Also finishes a force that a crash has interrupted, whatever the flags say now.
    mutating func beginForcing(_ log: LogSummary) -> Bool {
        let cluster = log.identity.cluster
        if let begun = directory.record, begun.isForcing, [begun.cluster, begun.lineage.ancestors.first?.cluster].contains(cluster) {
            agenda = [.force(begun)]
        } else if log.first == nil {
            spendForceFlag()
        } else if history.mustForce {
            agenda = [.force(forcing(record(of: cluster), log))]
        }
        return !agenda.isEmpty
    }

    /// The record of a new cluster that continues `old` behind this entry. `dataMs`: it is known to be later than this now.
    mutating func successor(of old: StartRecord, after index: Index, dataMs: UInt64, as id: ClusterID? = nil) -> StartRecord {
        var new = StartRecord(cluster: id ?? ClusterID(max(dice.next(), 1)), lineage: old.lineage.child(of: old.cluster, after: index))
        new.formerMembers = old.formerMembers
        let earliestMs = Lineage.timeOfFork(after: dataMs, atMs: wallMs)
        new.lineage.begin(atMs: max(earliestMs, old.activeMs + 1, (old.hold?.forkMs ?? 0) + 1))
        return new
    }

    /// The time of the data that a force starts from. A clone must not hold its original for years because a leader's clock was once wrong.
    var forcedDataMs: UInt64 {
        let writtenMs = directory.segmentTimes.map(\.modifiedMs).max() ?? 0
        let loggedMs = log?.lastWrite?.timeMs ?? 0
        return max(writtenMs, loggedMs <= max(wallMs, writtenMs) + Evidence.mostSkewMs ? loggedMs : 0)
    }

    /// Says what the member knows to be missing. A lone member gets a new ID too, because its directory may be a copy of one that runs.
    private mutating func forcing(_ old: StartRecord, _ log: LogSummary) -> StartRecord {
        let committed = max(directory.committed, log.hardState.lostThrough.index)
        if committed > log.lastIndex {
            report(
                .warning(
                    """
                    this directory lacks committed entries: its log ends at \(log.lastIndex), but the cluster had reached \(committed). The \
                    new cluster goes on without them. Keep the other members' directories and the archive, which may hold them
                    """))
        }
        if let hold = old.hold {
            report(.warning("this member was held: the new cluster lacks what cluster \(hold.rival) has written since"))
        }
        let keptID = sabotage == .forceKeepsID && log.hasBeenAlone ? old.cluster : nil
        var new = successor(of: old, after: log.lastIndex, dataMs: forcedDataMs, as: keptID)
        new.isForcing = true
        return new
    }

    mutating func finishForcing(_ begun: StartRecord) {
        var record = begun
        record.isForcing = false
        if log?.identity.cluster == record.cluster { report(.forced(record.cluster)) }
        spendForceFlag()
        agenda.append(.save(record, .done))
        directory.record = record
        directory.committed = 0
        history.hasChosenCluster = true
    }

    mutating func refuseForcingDamage() {
        verdict = .refuse(
            .identity(
                "--force-new-cluster needs an intact data directory. Without that flag, this member repairs its data, or offers to rebuild "
                    + "the cluster from what it can read (docs/operate/recovery.md)"))
    }
}
