import Base
import Consensus
import Keyspace
import Storage

/// Lets the parts rest that seldom have work: snapshots, features, compaction, disk space and scrubbing. They are stepped when something
/// wakes them, when their time has come, or when the log and the store have grown by a stride.
struct Upkeep: ~Copyable {
    /// Something has happened that concerns them, or one of them is busy.
    var isDirty = true
    /// They take part in this step.
    private(set) var isAwake = true
    /// When they need a step.
    var deadline = Instant.zero
    /// From when on they take part in a step that comes anyway. Never after `deadline`.
    var reviewAt = Instant.zero
    /// The sizes at the start of their last step.
    private var seen = (progress: 0, leastRoom: 0, ownRoom: 0)

    /// Before Raft's step.
    mutating func begin(_ core: borrowing ReplicaCore) {
        isAwake = exchange(&isDirty, with: false) || core.now >= reviewAt || hasGrown(core)
        if isAwake { seen = core.sizes }
    }

    /// After entries were applied. What has happened meanwhile also wakes the next step, which may propose.
    mutating func resume(_ core: borrowing ReplicaCore) {
        if isDirty || hasGrown(core) { isAwake = true }
    }

    private func hasGrown(_ core: borrowing ReplicaCore) -> Bool { abs(core.progress - seen.progress) >= core.limits.upkeepStride }

    /// No size has changed, so not even a stride excuses work that was left undone.
    func isCurrent(_ core: borrowing ReplicaCore) -> Bool { seen == core.sizes }
}

extension ReplicaCore {
    fileprivate var sizes: (progress: Int, leastRoom: Int, ownRoom: Int) { (progress, raft.leastDiskRoom, storage.diskRoomBytes ?? 0) }

    /// Changes with the sizes of the log and the store, roughly in bytes.
    fileprivate var progress: Int {
        storage.logBytesSinceSnapshot + keyspace.bytesWritten + 16 * keyspace.work + Int(truncatingIfNeeded: keyspace.appliedIndex.rawValue)
    }
}
