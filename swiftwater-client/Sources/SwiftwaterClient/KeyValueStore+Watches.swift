#if NIO
import SwiftwaterProtobuf
import Synchronization

extension KeyValueStore {
    /// Streams the changes of a range: in order, each once, across failures of members and outages of any length.
    ///
    /// The feed throws ``SwiftwaterError/Code/outOfRange`` when the store has compacted a revision that the watch has yet to see,
    /// or was wiped, restored or rebuilt.
    ///
    /// - Parameters:
    ///   - range: The keys to watch.
    ///   - revision: The first revision of interest. With nil the watch starts when the iteration first reaches a member.
    ///   - withPrevious: Whether the changes carry their previous values.
    public func changes(of range: KeyRange, from revision: Revision? = nil, withPrevious: Bool = false) -> Feed<TypedChange<Content>> {
        feed(range, transport.position(from: revision), withPrevious) { $0 }
    }

    /// Streams every change that a listing lacks. The watch also ends if the store has been replaced since the listing.
    public func changes(of range: KeyRange, after listing: TypedListing<Content>, withPrevious: Bool = false) -> Feed<TypedChange<Content>>
    {
        feed(range, WatchPosition(after: listing.revision, in: listing.cluster), withPrevious) { $0 }
    }

    /// Like ``changes(of:from:withPrevious:)``, but in batches that never split a transaction.
    public func changeBatches(of range: KeyRange, from revision: Revision? = nil, withPrevious: Bool = false) -> Feed<
        [TypedChange<Content>]
    > {
        feed(range, transport.position(from: revision), withPrevious) { [$0] }
    }

    /// Like ``changes(of:after:withPrevious:)``, but in batches that never split a transaction.
    public func changeBatches(
        of range: KeyRange, after listing: TypedListing<Content>, withPrevious: Bool = false
    ) -> Feed<[TypedChange<Content>]> {
        feed(range, WatchPosition(after: listing.revision, in: listing.cluster), withPrevious) { [$0] }
    }

    private func feed<Element>(
        _ range: KeyRange, _ start: WatchPosition, _ withPrevious: Bool, _ shape: @escaping @Sendable ([TypedChange<Content>]) -> [Element]
    ) -> Feed<Element> {
        Feed { [namespace] send in
            do {
                try await transport.watch(namespace.absolute(range), from: start, withPrevious: withPrevious) { changes, _ in
                    if !changes.isEmpty { await send(shape(changes.map { TypedChange($0, in: namespace) })) }
                }
            } catch let error as SwiftwaterError where error.code == .outOfRange {
                transport.listings.withLock { $0.remove(start.next &- 1) }
                throw error
            }
        }
    }
}

extension Transport {
    fileprivate func position(from revision: Revision?) -> WatchPosition {
        let listed = revision.flatMap { revision in listings.withLock { $0[revision &- 1] } }
        return WatchPosition(next: revision ?? 0, cluster: listed ?? ClusterID())
    }

    /// Gives `receive` the complete revisions of each message, and the revision through which it has all changes. Ends only with an error.
    ///
    /// A member without a quorum accepts watches, but has no news. So with `onBreak`, a watch resumes only after a linearizable read.
    func watch(
        _ range: KeyRange, from start: WatchPosition, withPrevious: Bool = false, onBreak: (() -> Void)? = nil,
        receive: @escaping @Sendable ([ProtoChange], _ through: Revision) async throws -> Void
    ) async throws {
        let position = Mutex(start)
        var isBroken = false
        try await persisting {
            try await streaming(retry(within: options.timeout)) { attempt, didOpen in
                defer {
                    isBroken = true
                    onBreak?()
                }
                if isBroken, onBreak != nil {
                    let probe = ProtoRangeRequest(range) { $0.countOnly = true }
                    _ = try await Attempt(beside: attempt).unary(RPC.range, probe, in: .read)
                }
                let request = ProtoWatchRequest(range) {
                    $0.fromRevision = position.withLock { $0.rewind() }
                    $0.withPrevious = withPrevious
                }
                try await attempt.stream(RPC.watch, request) { message in
                    didOpen()
                    let (changes, next) = try position.withLock { (try $0.advance(by: message), $0.next) }
                    try await receive(changes, next &- 1)
                }
                throw SwiftwaterError(.unavailable, "the member ended the watch")
            }
        }
    }
}

/// Holds back the changes of a revision until it is complete: a watch can resume only between revisions.
struct WatchPosition {
    /// Invariant: all changes before this revision were passed on, and no others.
    var next: Revision
    var cluster: ClusterID
    var incomplete: [ProtoChange] = []

    mutating func advance(by message: ProtoWatchResponse) throws -> [ProtoChange] {
        try cluster.confirm(message.clusterID)
        // OUT_OF_RANGE follows such a message.
        guard message.compactedRevision == 0 else { return [] }
        incomplete += message.changes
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

extension WatchPosition {
    init(after revision: Revision, in cluster: ClusterID) { self.init(next: revision &+ 1, cluster: cluster) }
}
#endif
