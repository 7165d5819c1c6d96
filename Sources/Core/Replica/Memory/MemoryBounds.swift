/// The memory in use at which a `MemoryGuard` takes each of its steps (docs/operate/sizing.md).
public struct MemoryBounds {
    /// History is dropped, the store is repacked, and a snapshot hurries.
    public let history: Int
    /// The slowest reader is ended.
    let readers: Int
    /// Writes wait for the snapshot. The rest of the budget is for what is under way by then.
    let writers: Int
    /// No step is taken to gain less than this.
    let leastGain: Int
    /// How much may be written between two reviews.
    public let stride: Int

    public init(budget: Int) {
        writers = budget - min(budget / 8, max(budget / 16, 24 << 20))
        (readers, history) = (writers - budget / 32, writers - budget / 16)
        (leastGain, stride) = (budget / 64, min(budget / 512, 4 << 20))
    }

    /// How much may be written while a snapshot keeps alive what those writes replace.
    static func pinnableBytes(budget: Int, inUse: Int) -> Int { max((budget - inUse) / 4, budget / 64) }
}

/// For logs and metrics.
public struct MemoryStatus: Sendable, Equatable {
    /// Of the whole process.
    public var bytesInUse = 0
    /// By snapshots, lists and backups, beside the store.
    public var retainedBytes = 0
    public var isShort = false
    /// How often each step was taken.
    public var compactions = 0
    public var repacks = 0
    public var endedReaders = 0
    public var delays = 0
    public var abandonedSnapshots = 0

    public init() {}

    public var steps: [(name: String, count: Int)] {
        [
            ("compaction", compactions), ("repack", repacks), ("ended_read", endedReaders), ("delay", delays),
            ("abandoned_snapshot", abandonedSnapshots),
        ]
    }
}
