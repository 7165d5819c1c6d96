#if NIO
import Synchronization

extension KeyValueStore {
    /// Reads a range, and keeps a local copy of it up to date while `body` runs.
    public func withView<Result>(of range: KeyRange, _ body: (RangeView<Content>) async throws -> Result) async throws -> Result {
        let replica = Replica(of: range, in: asScope)
        try await replica.list()
        let following = Task { await replica.follow(outlastsRefusals: true) }
        defer {
            replica.end(with: SwiftwaterError(.stopped, "the view has ended; use it only inside the function of withView"))
            following.cancel()
        }
        return try await body(RangeView(replica: replica))
    }

    /// Streams the content of a range: first as it is, then whenever it changes.
    ///
    /// The feed may skip intermediate states: it keeps reading while the loop is busy, and each turn gets the newest state. It outlives
    /// compaction and a replaced store, by reading the range again. Each turn copies the range, so use ``withView(of:_:)`` for a large one.
    public func follow(_ range: KeyRange) -> Feed<TypedListing<Content>> {
        Feed(start: {
            let replica = Replica(of: range, in: asScope)
            return (replica.turns { $0.listing }, Task { await replica.follow(outlastsRefusals: false) })
        })
    }
}

/// A local copy of a range, which follows the store by whole revisions. Reading it makes no call.
///
/// During an outage the view keeps its content, and ``isCutOff`` is true. After compaction, and in a replaced store, it reads the range
/// again.
public struct RangeView<Content: Sendable>: Sendable {
    let replica: Replica<Content>

    /// The entry of a key; nil for a missing key.
    public subscript(key: some KeyConvertible) -> TypedEntry<Content>? { replica.read { $0.entries[key.asKey] } }

    public var count: Int { replica.read { $0.entries.count } }

    /// All entries as of one revision, in the order of their keys.
    public var listing: TypedListing<Content> { replica.listing }

    /// The revision of the last change or listing.
    public var revision: Revision { replica.read { $0.revision } }

    /// True while the view receives no changes, and so may be outdated.
    public var isCutOff: Bool { replica.read { $0.isCutOff } }

    /// Yields the view's revision at once, and again after changes. The changes during one turn of the loop lead to one more turn.
    public var updates: Feed<Revision> { Feed(start: { (replica.turns { $0.read { $0.revision } }, nil) }) }

    /// Returns once the view shows every write that was acknowledged before this call.
    public func sync() async throws { try await replica.sync() }
}
#endif
