import Base
import GRPC
import Keyspace
import Synchronization
import Wire

extension Client {
    /// Keys of a range that stand after `startAfter`, with all that is known of them, in byte order; at most `limit` (0: all). They are
    /// gathered in memory: `eachEntry` takes a store of any size. Without values, each is empty data.
    ///
    /// `revision` is the one of the store that has them: whoever watches the same keys from the next one on misses nothing.
    public func entries(
        of keys: KeyRange, startAfter: Bytes = Bytes(), limit: UInt64 = 0, withValues: Bool = true, at past: UInt64 = 0,
        consistency: Wire.Consistency = .linearizable
    ) async throws(ClientError) -> (entries: [KeyEntry], revision: UInt64) {
        let gathered = Gathered<KeyEntry>()
        let content: Wire.RangeRequest.Content = withValues ? .values : .keysAlone
        let request = Wire.RangeRequest(keys, after: startAfter, limit: limit, content, at: past, consistency)
        let revision = try await eachEntry(request) { entries in
            gathered.add(entries)
            return true
        }
        return (gathered.elements, revision)
    }

    /// The same in batches as they come: one moment of the store, whatever its size. `body` is called with each batch; when it returns
    /// false, the rest is not asked for. Gives back the revision.
    @discardableResult
    public func eachEntry(
        _ request: Wire.RangeRequest, _ body: @Sendable ([KeyEntry]) async -> Bool
    ) async throws(ClientError) -> UInt64 {
        let codec = codec
        let shown = ShownRevision()
        try await stream(
            Self.rangePath, codec.encode(request), buffer: min(options.streamBuffer, 16),
            decode: { span in
                let page = try codec.decodeRangeResponse(span)
                shown.note(page.revision)
                return page.entries
            }, body)
        return shown.number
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
