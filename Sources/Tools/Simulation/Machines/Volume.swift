import Base
import Consensus
import LogFormat
import Start
import Storage

/// A machine's data directory: the member's files, and the small files and folders beside them.
struct Volume {
    var disk = SimulatedDisk()
    /// When its log was last written to.
    var modifiedMs: UInt64 = 0
    /// The lines of the `StartRecord`.
    var record: [String]?
    /// The line of the `Destination`.
    var destination: String?
    /// The files of a rebuilt cluster, until they replace these.
    var rebuilt: SimulatedDisk?
    var hasSpentForce = false
    var hasDataSetAside = false
    /// A restore or conversion has begun to write, and is undone at the next start unless it finishes.
    var isDraft = false
    /// etcd's files, until they are converted, and what the member tells of them afterwards.
    var etcd: EtcdData?
    var claims = HelloFeatures()
    /// For the checkers: the most that it has held, the cluster that its last start found, and the one that its present force flag has made.
    var durableIndex: Index = 0
    var cluster: ClusterID?
    var forcedInto: ClusterID?
    var wasDamaged = false

    func snapshot() -> Volume {
        var copy = self
        copy.disk = disk.copy()
        return copy
    }

    mutating func beginDraft() throws(DiskError) {
        isDraft = true
        disk.lose(try disk.list().map(\.file))
    }

    mutating func leave(_ parting: Parting) {
        switch parting {
        case .hold(let held): record = held.lines
        case .setAside(_, _, let next): self = Volume(destination: next?.line, hasDataSetAside: true)
        case .follow(_, let next): self = Volume(destination: next.line, hasDataSetAside: true)
        case .rebuild(_, let new, let spendsForce):
            guard let rebuilt else { preconditionFailure("a rebuild was committed without a draft") }
            self = Volume(disk: rebuilt, record: new.lines, hasSpentForce: spendsForce, hasDataSetAside: true, cluster: new.cluster)
        }
    }

    mutating func open() throws(RecoveryFailure) -> DirectoryFacts {
        if isDraft {
            disk = SimulatedDisk()
            isDraft = false
        }
        rebuilt = nil
        var facts = DirectoryFacts()
        facts.destination = destination.flatMap(Destination.init(line:))
        facts.identity = try Storage.identity(in: disk)
        facts.needsConversion = etcd != nil
        facts.record = record.flatMap(StartRecord.init(lines:))
        facts.hasSpentForce = hasSpentForce
        facts.segmentTimes = disk.segments.map { ($0, modifiedMs) }
        return facts
    }
}
