import Base
import Consensus
import Disk
import LogFormat
import Storage

/// Makes a blank directory that of a member whose log starts after a snapshot. Blocking.
package final class FirstSnapshot {
    /// Encoded and not yet written.
    private static let backlogBytes = 4 << 20

    private let directory: RealDirectory
    private let base: Index
    private var disk: LoneStorage

    package init(of identity: Identity, at base: LogPosition, _ hardState: HardState, in directory: RealDirectory) throws(RecoveryFailure) {
        let recovered = try Storage.make(identity, in: directory)
        (self.directory, self.base) = (directory, base.index)
        disk = LoneStorage(recovered)
        disk.storage.write(token: 1, hardState: hardState, truncateFrom: nil, entries: [])
        disk.storage.beginSnapshot(index: base.index, term: base.term)
    }

    package func append(_ chunks: Bytes) throws(RecoveryFailure) {
        disk.storage.appendToSnapshot(chunks)
        if disk.storage.snapshotBacklogBytes >= Self.backlogBytes { try disk.settle(in: directory) }
    }

    package func finish() throws(RecoveryFailure) {
        disk.storage.finishSnapshot()
        try disk.settle(in: directory)
        disk.storage.write(token: 2, hardState: nil, truncateFrom: nil, restartAfter: base, entries: [])
        try disk.settle(in: directory)
    }
}
