public import Base
public import Consensus
public import LogFormat

/// Makes a blank directory that of a member whose log starts after a snapshot. Blocking.
public final class FirstSnapshot {
    /// Encoded and not yet written.
    private static let backlogBytes = 4 << 20

    private let directory: any DirectoryImage
    private let base: Index
    private var disk: LoneStorage

    public init(
        of identity: Identity, at base: LogPosition, _ hardState: HardState, in directory: any DirectoryImage,
        limits: StorageLimits = StorageLimits()
    ) throws(RecoveryFailure) {
        let recovered = try Storage.make(identity, in: directory, limits: limits)
        (self.directory, self.base) = (directory, base.index)
        disk = LoneStorage(recovered, limits: limits)
        disk.storage.write(token: 1, hardState: hardState, truncateFrom: nil, entries: [])
        disk.storage.beginSnapshot(index: base.index, term: base.term)
    }

    public func append(_ chunks: Bytes) throws(RecoveryFailure) {
        disk.storage.appendToSnapshot(chunks)
        if disk.storage.snapshotBacklogBytes >= Self.backlogBytes { try disk.settle(in: directory) }
    }

    public func finish() throws(RecoveryFailure) {
        disk.storage.finishSnapshot()
        try disk.settle(in: directory)
        disk.storage.write(token: 2, hardState: nil, truncateFrom: nil, restartAfter: base, entries: [])
        try disk.settle(in: directory)
    }
}
