import Base
import GRPC
import Keyspace
import Synchronization
import Wire

/// The keys of a range at one revision of one cluster.
package struct KeyListing: Sendable {
    let keys: KeyRange
    package let entries: [KeyEntry]
    let revision: UInt64
    let cluster: ClusterID
}

extension Client {
    /// Keys of a range that stand after `startAfter`, with all that is known of them, in byte order; at most `limit` (0: all). They are
    /// gathered in memory: `eachEntry` takes a store of any size. Without values, each is empty data.
    ///
    /// `revision` is the one of the store that has them: whoever watches the same keys from the next one on misses nothing.
    public func entries(
        of keys: KeyRange, startAfter: Bytes = Bytes(), limit: UInt64 = 0, withValues: Bool = true, at past: UInt64 = 0,
        consistency: Wire.Consistency = .linearizable
    ) async throws(ClientError) -> (entries: [KeyEntry], revision: UInt64) {
        let content: Wire.RangeRequest.Content = withValues ? .values : .keysAlone
        let request = Wire.RangeRequest(keys, after: startAfter, limit: limit, content, at: past, consistency)
        let listing = try await listing(request)
        return (listing.entries, listing.revision)
    }

    /// Like `entries`, for `changes(after:)`.
    package func listing(of keys: KeyRange, withValues: Bool = true) async throws(ClientError) -> KeyListing {
        let found = try await listing(Wire.RangeRequest(keys, withValues ? .values : .keysAlone))
        return KeyListing(keys: keys, entries: found.entries, revision: found.revision, cluster: found.cluster)
    }

    private func listing(_ request: Wire.RangeRequest) async throws(ClientError) -> Wire.RangePage {
        let gathered = Gathered<KeyEntry>()
        var page = try await readRange(request) { entries in
            gathered.add(entries)
            return true
        }
        page.entries = gathered.elements
        return page
    }

    /// The same in batches as they come: one moment of the store, whatever its size. `body` is called with each batch; when it returns
    /// false, the rest is not asked for. Gives back the revision.
    @discardableResult
    public func eachEntry(
        _ request: Wire.RangeRequest, _ body: @Sendable ([KeyEntry]) async -> Bool
    ) async throws(ClientError) -> UInt64 {
        try await readRange(request, body).revision
    }

    /// Returns the revision and the cluster, without entries.
    private func readRange(
        _ request: Wire.RangeRequest, _ body: @Sendable ([KeyEntry]) async -> Bool
    ) async throws(ClientError) -> Wire.RangePage {
        let codec = codec
        var head = Wire.RangePage(entries: [], revision: 0, count: 0)
        try await stream(
            Self.rangePath, codec.encode(request), buffer: min(options.streamBuffer, 16),
            decode: { span in
                let page = try codec.decodeRangeResponse(span)
                if page.revision > 0 { head.revision = page.revision }
                if page.cluster != 0 { head.cluster = page.cluster }
                return page.entries
            }, body)
        return head
    }

    /// How many keys a range holds.
    public func count(
        of keys: KeyRange, at past: UInt64 = 0, consistency: Wire.Consistency = .linearizable
    ) async throws(ClientError) -> UInt64 {
        let codec = codec
        let counted = Gathered<UInt64>()
        try await stream(
            Self.rangePath, codec.encode(Wire.RangeRequest(keys, .count, at: past, consistency)),
            decode: { span in [try codec.decodeRangeResponse(span).count] }
        ) { counts in
            counted.add(counts)
            return true
        }
        guard let count = counted.elements.first else { throw unexpected }
        return count
    }

    private static let rangePath = MethodPath(Wire.Path.kvRange)
}

/// Of which revision the keys are that a stream brings: its first message tells.
final class ShownRevision: Sendable {
    private let revision = Mutex<UInt64>(0)
    var number: UInt64 { revision.withLock { $0 } }
    func note(_ number: UInt64) { if number > 0 { revision.withLock { $0 = number } } }
}
