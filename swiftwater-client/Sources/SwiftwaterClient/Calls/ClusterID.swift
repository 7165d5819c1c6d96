#if NIO
import GRPCCore

/// The store in which a revision counts. A store that is wiped, restored or rebuilt gets another ID, and reuses revisions.
struct ClusterID: Sendable {
    /// 0 until the first response.
    private(set) var value: UInt64

    init(_ value: UInt64 = 0) { self.value = value }

    func conflicts(with other: UInt64) -> Bool { value != 0 && value != other }

    /// Remembers the first ID, and throws the status for compaction on any other.
    mutating func confirm(_ other: UInt64) throws {
        guard !conflicts(with: other) else {
            throw RPCError(code: .outOfRange, message: "the store was wiped, restored or rebuilt; read the keys again")
        }
        if value == 0 { value = other }
    }
}

/// The stores of a client's newest listings, by revision. A watch from the revision after one of them continues that listing.
struct RecentListings {
    private static let limit = 1024
    private var clusters: [Revision: ClusterID] = [:]
    private var older: [Revision: ClusterID] = [:]

    subscript(revision: Revision) -> ClusterID? { clusters[revision] ?? older[revision] }

    mutating func add(_ revision: Revision, in cluster: ClusterID) {
        if clusters.count == Self.limit { older = exchange(&clusters, with: [:]) }
        clusters[revision] = cluster
    }

    /// Once a watch has reported the other store, the caller's next revision is one of that store.
    mutating func remove(_ revision: Revision) {
        clusters[revision] = nil
        older[revision] = nil
    }
}
#endif
