public import Archive
@_spi(Sabotage) import Base
import Consensus
import Keyspace
public import LogFormat
import Replica
public import Storage

/// How the best copy becomes the first snapshot of a new cluster.
public struct RebuildPlan: Sendable {
    public let identity: Identity
    public let offer: Remedy.Rebuild
    /// The last index that the new log does not have.
    let base: Index
    let sabotage: Sabotage?

    /// Fills the empty directory `draft`, and changes nothing else. Returns why it could not. Blocking.
    public func write(
        into draft: some DirectoryImage, from files: some DirectoryImage, or archive: Archive?, nowMs: () -> UInt64,
        limits: StorageLimits = StorageLimits(), progress: (Int, Int) -> Void = { _, _ in }
    ) -> String? {
        var keyspace = Keyspace()
        if let timeline = offer.timeline, let archive {
            do {
                _ = try archive.restore(archive.plan(.latest, TimelineChoice(named: "\(timeline)")), into: &keyspace, progress: progress)
            } catch {
                return failure("the archive cannot be restored: \(error)")
            }
        } else if var salvage = Salvage(files) {
            swap(&keyspace, &salvage.keyspace)
        }
        guard keyspace.appliedIndex >= offer.copy.end.index else {
            return failure("its source ends at entry \(keyspace.appliedIndex), and not at \(offer.copy.end.index)")
        }
        let jump = RevisionClock.revision(after: keyspace.revision, at: keyspace.logTimeMs, nowMs: nowMs())
        keyspace.beginAnew(at: base, revision: sabotage == .rebuildKeepsRevisions ? keyspace.revision : jump, keepsLevel: true)
        let neededBytes = keyspace.space.usedBytes + 2 * limits.segmentBytes
        do {
            try RestoredCluster.fill(draft, as: identity, with: keyspace, term: RestoredCluster.rebuiltTerm, limits: limits)
            return nil
        } catch .disk(let error) where error.isFull {
            return failure("it needs about \((neededBytes >> 20) + 1) MiB of free space beside the old files")
        } catch {
            return failure("\(error)")
        }
    }

    private func failure(_ reason: String) -> String { "the rebuild has failed, and has changed nothing: \(reason)" }
}
