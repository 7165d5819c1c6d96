import Base
import LogFormat
import Start

/// A machine's data directory: the member's files, and the small files and folders beside them.
struct Volume {
    var disk = SimulatedDisk()
    /// The line of the `StartRecord`.
    var record: String?
    var hasSpentForce = false
    var hasDataSetAside = false
    /// A restore or conversion has begun to write, and is undone at the next start unless it finishes.
    var isDraft = false
    /// The member that etcd's files describe, until they are converted.
    var etcdMember: Identity?
    /// The most that this disk has held.
    var durableIndex: Index = 0
    /// For the checkers: the cluster that its last start found, and the one that its present force flag has made.
    var cluster: ClusterID?
    var forcedInto: ClusterID?

    func snapshot() -> Volume {
        var copy = self
        copy.disk = disk.copy()
        return copy
    }
}
