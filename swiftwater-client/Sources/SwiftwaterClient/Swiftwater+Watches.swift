#if NIO
import SwiftwaterProtobuf
import Synchronization

extension Swiftwater {
    /// Streams the changes of a range: in order, each once, across failures of members and outages of any length.
    ///
    /// The feed throws ``SwiftwaterError/Code/outOfRange`` when the store has compacted a revision that the watch has yet to see,
    /// or was wiped, restored or rebuilt.
    ///
    /// - Parameters:
    ///   - range: The keys to watch.
    ///   - revision: The first revision of interest. With nil the watch starts when the iteration first reaches a member.
    ///   - withPrevious: Whether to fill in ``Change/previous``.
    public func changes(of range: KeyRange, from revision: Revision? = nil, withPrevious: Bool = false) -> Feed<Change> {
        Feed { send in try await self.watch(range, from: revision, withPrevious: withPrevious, receive: send) }
    }

    /// Like ``changes(of:from:withPrevious:)``, but in batches that never split a transaction.
    public func changeBatches(of range: KeyRange, from revision: Revision? = nil, withPrevious: Bool = false) -> Feed<[Change]> {
        Feed { send in try await self.watch(range, from: revision, withPrevious: withPrevious) { await send([$0]) } }
    }

    /// Streams the content of a small range: first as it is, then whenever it changes.
    ///
    /// The feed may skip intermediate states: it keeps reading while the loop is busy, and each turn gets the newest state. It outlives
    /// compaction and a replaced store, by reading the range again.
    public func follow(_ range: KeyRange) -> Feed<Listing> {
        Feed(keepsOnlyNewest: true) { send in
            try await self.track(range) { first, batches in
                var listing = first
                var entries = Dictionary(listing.entries.map { ($0.key, $0) }, uniquingKeysWith: { $1 })
                await send([listing])
                for try await batch in batches {
                    for change in batch {
                        entries[change.key] = change.entry
                        listing.revision = change.revision
                    }
                    listing.entries = entries.values.sorted { $0.key < $1.key }
                    await send([listing])
                }
            }
        }
    }

    /// Gives `body` a listing and the changes that follow it. Starts again after compaction, and in a replaced store.
    func track(_ range: KeyRange, _ body: (Listing, Feed<[Change]>) async throws -> Void) async throws {
        try await persisting(through: [.unavailable, .resourceExhausted, .outOfRange]) {
            let listing = try await list(range)
            try await body(listing, changeBatches(of: range, after: listing.revision, in: listing.cluster))
        }
    }

    func changeBatches(of range: KeyRange, after revision: Revision, in cluster: ClusterID) -> Feed<[Change]> {
        Feed { send in try await self.watch(range, from: revision + 1, in: cluster, withPrevious: false) { await send([$0]) } }
    }

    private func watch(
        _ range: KeyRange, from revision: Revision?, in cluster: ClusterID = ClusterID(), withPrevious: Bool,
        receive: @escaping @Sendable ([Change]) async -> Void
    ) async throws {
        let position = Mutex(WatchPosition(next: revision ?? 0, cluster: cluster))
        try await persisting {
            try await retrying(Retry(options)) { attempt in
                let request = ProtoWatchRequest(range) {
                    $0.fromRevision = position.withLock { $0.rewind() }
                    $0.withPrevious = withPrevious
                }
                try await attempt.stream(RPC.watch, request) { message in
                    let changes = try position.withLock { try $0.advance(by: message) }
                    if !changes.isEmpty { await receive(changes) }
                }
                throw SwiftwaterError(.unavailable, "the member ended the watch")
            }
        }
    }
}

/// Holds back the changes of a revision until it is complete: a watch can resume only between revisions.
private struct WatchPosition {
    /// Invariant: all changes before this revision were passed on, and no others.
    var next: Revision
    var cluster: ClusterID
    var incomplete: [Change] = []

    mutating func advance(by message: ProtoWatchResponse) throws -> [Change] {
        try cluster.confirm(message.clusterID)
        // OUT_OF_RANGE follows such a message.
        guard message.compactedRevision == 0 else { return [] }
        incomplete += message.changes.map(Change.init)
        let complete = Array(incomplete.prefix { $0.revision <= message.revision })
        incomplete.removeFirst(complete.count)
        next = max(next, message.revision &+ 1)
        return complete
    }

    mutating func rewind() -> Revision {
        incomplete = []
        return next
    }
}
#endif
