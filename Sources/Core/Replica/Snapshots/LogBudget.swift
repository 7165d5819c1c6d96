/// What a snapshot of the store would take.
struct StoreSize {
    var bytes = 0
    /// The part of `bytes` that is history.
    var historyBytes = 0
}

/// How long the log may become before a snapshot replaces it (docs/internals/decisions/storage.md). All values are bytes.
struct LogBudget {
    /// The log since the last snapshot, when the next one is done.
    let allowed: Int
    /// The growth of the log over which that snapshot is spread.
    let span: Int
    /// The end of the log that stays after a snapshot, for followers that lag a little.
    let kept: Int

    /// The log size that starts a snapshot, and the one at which it should be done.
    var start: Int { end - span }
    var end: Int { allowed / 8 * 7 }

    /// `diskRoom`: what the log and the next snapshot may take together; nil if unknown.
    init(store: StoreSize, lastSnapshot: Int, segment: Int, diskRoom: Int?, _ limits: borrowing ReplicaLimits) {
        // A small store has a fixed allowance, which shrinks as the store grows into its proportional one.
        func fixed(for bytes: Int) -> Int { limits.leastDiskBytes - bytes / 2 * 5 }
        // History counts once more, or a small store that changes much would be written again and again for its history.
        let proportional = store.bytes / 100 * limits.diskPercent + store.historyBytes
        let room = diskRoom ?? .max
        kept = min(max(limits.leastKeptLogBytes, store.bytes / 16, (fixed(for: store.bytes) - proportional) / 4), room / 8)

        let besideLog = store.bytes + kept + 3 * segment
        let byDiskUse = max(proportional, fixed(for: lastSnapshot)) - lastSnapshot - besideLog
        let byReplay = max(limits.leastDiskBytes / 4 * 3, lastSnapshot * limits.logPerSnapshot)
        // However little room there is, snapshots must not follow each other without end.
        let byRoom = max(room - besideLog, segment, lastSnapshot / 8)
        allowed = min(max(limits.snapshotLogBytes, min(byDiskUse, byReplay)), byRoom)
        span = min(allowed / 8 * 3, max(limits.snapshotLogBytes / 8 * 3, store.bytes / 4))
    }
}
