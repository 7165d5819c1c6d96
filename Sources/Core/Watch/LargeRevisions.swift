import Keyspace

/// Freezes revisions that take watchers several turns to read. Watchers of the same revision share the result.
struct LargeRevisions: Sendable {
    private static let capacity = 8

    private let threshold: Int
    private var recent: [FrozenRevision] = []

    init(_ limits: WatchLimits) { threshold = limits.bytesPerTurn }

    /// Returns nil for a small revision.
    mutating func freeze(_ revision: UInt64, in keyspace: borrowing Keyspace) -> FrozenRevision? {
        if let known = recent.first(where: { $0.revision == revision }) { return known }
        guard keyspace.isRevision(revision, largerThan: threshold) else { return nil }
        if recent.count == Self.capacity { recent.removeFirst() }
        recent.append(keyspace.freeze(revision: revision))
        return recent.last
    }

    mutating func forget(before revision: UInt64) {
        if !recent.isEmpty { recent.removeAll { $0.revision < revision } }
    }
}
