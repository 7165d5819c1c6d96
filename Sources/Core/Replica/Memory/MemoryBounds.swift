/// The memory in use at which a `MemoryGuard` takes each of its steps (docs/internals/decisions/keyspace.md).
public struct MemoryBounds {
    /// Older history is dropped, the store is repacked, a snapshot hurries, and writers are paced.
    public let history: Int
    /// Stalled readers are ended, even if there is older history left to drop.
    public let readers: Int
    /// Writes wait for the snapshot, and the pace is at its lowest.
    let writers: Int
    /// Any reader is ended, and any history dropped. The rest of the budget is for what is under way by then.
    let critical: Int
    /// No step is taken to gain less than this.
    let leastGain: Int
    /// How much may be written between two reviews.
    public let stride: Int

    public init(budget: Int) {
        writers = budget - min(budget / 8, max(budget / 16, 24 << 20))
        (readers, history) = (writers - budget / 32, writers - budget / 16)
        critical = writers + (budget - writers) / 4
        (leastGain, stride) = (budget / 64, min(budget / 512, 4 << 20))
    }

    /// Writers may fill a quarter of the remaining room in a second.
    func writePace(inUse: Int) -> UInt32 { UInt32(clamping: max((writers - inUse) / 4, leastGain / 16, 1)) }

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
    public var pacings = 0
    public var delays = 0
    public var abandonedSnapshots = 0

    public init() {}

    public var steps: [(name: String, count: Int)] {
        [
            ("compaction", compactions), ("repack", repacks), ("ended_read", endedReaders), ("pace", pacings), ("delay", delays),
            ("abandoned_snapshot", abandonedSnapshots),
        ]
    }
}
