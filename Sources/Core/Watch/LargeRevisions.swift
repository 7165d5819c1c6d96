import Keyspace

/// Freezes revisions that take watchers several turns to read. Watchers of the same revision share the result.
struct LargeRevisions: Sendable {
    private static let capacity = 8

    private let threshold: Int
    private var recent: [FrozenRevision] = []
    /// Kept until their last reader is gone, then freed in parts. That reader would free millions of values in one turn.
    private var retired: [FrozenRevision] = []
    /// The next turn has more to free.
    private(set) var isReleasing = false

    init(_ limits: WatchLimits) { threshold = limits.bytesPerTurn }

    /// Returns nil for a small revision.
    mutating func freeze(_ revision: UInt64, in keyspace: borrowing Keyspace) -> FrozenRevision? {
        if let known = recent.first(where: { $0.revision == revision }) { return known }
        guard keyspace.isRevision(revision, largerThan: threshold) else { return nil }
        if recent.count == Self.capacity { retired.append(recent.removeFirst()) }
        recent.append(keyspace.freeze(revision: revision))
        return recent.last
    }

    mutating func forget(before revision: UInt64) {
        while let index = recent.firstIndex(where: { $0.revision < revision }) { retired.append(recent.remove(at: index)) }
        if !retired.isEmpty { retired.removeAll { !$0.isSlowToFree } }
        isReleasing = retired.indices.contains { retired[$0].releasePart() }
    }
}
