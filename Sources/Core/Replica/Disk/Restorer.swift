@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Rebuilds a store at a start: from the snapshot, and from the committed entries that `Storage.recover` hands over. One `Replica` then
/// takes the store, and applies the rest of the log. Blocking; only one thread at a time uses it.
public final class Restorer: LogReplayer {
    /// The store as of a snapshot mark. The other members have that snapshot, so this one must still write it.
    struct Mark {
        let entry: Entry
        let store: FrozenKeyspace
        let succession: SuccessionRecord
        /// The most that `store` keeps alive of what later entries have replaced or deleted.
        var retainedBytes = 0
    }

    var keyspace = Keyspace()
    var snapshotter = Snapshotter()
    var mark: Mark?
    private(set) var succession = SuccessionRecord()
    private(set) var record: StepRecord?

    private let recordedHistory: HistoryLimits?
    private let memoryBytes: Int
    private var header: SnapshotHeader?
    private var loaded: Result<SnapshotPoint?, RecoveryFailure>?
    private var lastReplayed: LogPosition?

    /// `memoryBytes`: the member's budget.
    public init(memoryBytes: Int = .max) { (recordedHistory, self.memoryBytes) = (nil, memoryBytes) }

    /// See `Replica.startRecord`.
    package init(recording history: HistoryLimits, memoryBytes: Int = .max) { (recordedHistory, self.memoryBytes) = (history, memoryBytes) }

    public func begin(after snapshot: SnapshotHeader?, in directory: some DirectoryImage) { load(snapshot, from: directory) }

    public func replay(_ entries: [Entry]) {
        guard case .success = loaded else { return }
        for first in stride(from: 0, to: entries.count, by: Keyspace.touchAhead) {
            let group = entries[first..<min(first + Keyspace.touchAhead, entries.count)]
            keyspace.touch(group)
            for entry in group {
                // All later entries then fail as out of order. The replica meets this one again, and reports it.
                do { _ = try keyspace.apply(entry, wantsResult: false) } catch { return }
                noteApplied(entry)
            }
        }
    }

    private func noteApplied(_ entry: Entry) {
        lastReplayed = entry.position
        record?.note(entry, keyspace)
        succession.note(entry)
        while keyspace.hasWaste { keyspace.sweep() }
        if entry.isSnapshotMark { mark = Mark(entry: entry, store: keyspace.frozen(), succession: succession) }
        guard case .some = mark else { return }
        mark.update {
            $0.retainedBytes = keyspace.bytesWritten - $0.store.bytesWritten + max(0, $0.store.usedBytes - keyspace.space.usedBytes)
        }
        // The allocator rounds a store up by as much as a quarter.
        let most = MemoryBounds.pinnableBytes(budget: memoryBytes, inUse: keyspace.space.storeBytes / 4 * 5)
        if mark?.retainedBytes ?? 0 > most { mark = nil }
    }

    /// Returns the snapshot under the store. Starts over from the snapshot unless `recovered` confirms all that was replayed.
    @discardableResult
    public func finish(
        _ recovered: Recovered, from directory: some DirectoryImage, limits: ReplicaLimits = ReplicaLimits()
    ) throws(RecoveryFailure) -> SnapshotPoint? {
        let isConfirmed = lastReplayed.map { last in
            last.index <= recovered.committed && recovered.runs.last { $0.first <= last.index }?.term == last.term
                || limits.sabotage == .uncommittedReplayed
        }
        if loaded == nil || header != recovered.snapshot || isConfirmed == false { load(recovered.snapshot, from: directory) }
        return try loaded?.get()
    }

    private func load(_ snapshot: SnapshotHeader?, from directory: some DirectoryImage) {
        keyspace = Keyspace()
        (header, loaded, succession, mark, lastReplayed) = (snapshot, .success(nil), SuccessionRecord(), nil, nil)
        if let snapshot {
            do {
                let point = try Replica.load(snapshot, from: directory, into: &keyspace)
                succession.begin(at: point)
                loaded = .success(point)
            } catch {
                loaded = .failure(error)
            }
        }
        snapshotter.noteRestored(keyspace)
        guard let recordedHistory else { return }
        record = StepRecord()
        keyspace.beginHistory(within: recordedHistory)
        keyspace.startDigest()
    }
}
