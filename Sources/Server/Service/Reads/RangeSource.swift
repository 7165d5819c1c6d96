import Base
import Keyspace
import Wire

/// What is known of a range before its first key is sent.
public struct RangeSummary: Sendable {
    /// Without entries.
    public let page: KeyPage
    /// The store's when the range was read.
    public let revision: UInt64
    /// Bytes of its keys in a Range response; 0 unless it was measured.
    public let size: Int
}

/// Where a listing takes its keys from.
enum RangeSource: Sendable {
    /// Read piece by piece, in the order of the keys.
    case version(FrozenKeyspace, KeyScan)
    /// Found beforehand, because they had to be sorted or filtered.
    case found(FoundRange, RebuildMeter, taken: Int)

    var rebuilds: RebuildMeter {
        switch self {
        case .version(let keyspace, _): keyspace.rebuilds
        case .found(_, let meter, _): meter
        }
    }

    /// Takes as long as the range is, if it is measured, sorted or filtered: not for the loop.
    static func open(
        _ query: RangeQuery, in keyspace: FrozenKeyspace, measures: Bool
    ) throws(OperationFailure) -> (source: RangeSource, summary: RangeSummary) {
        guard query.order == nil, !query.isFiltered, query.content != .count else {
            let page = try keyspace.find(query)
            let found = FoundRange(page: page, revision: keyspace.revision, copiedBytes: keyspace.copiedBytes(of: page, for: query))
            let source = RangeSource.found(found, keyspace.rebuilds, taken: 0)
            return (source, try summary(count: page.count, hasMore: page.hasMore, keyspace, size: found.size))
        }
        var counting = query
        counting.content = .count
        let count = try keyspace.find(counting).count
        let scan = KeyScan(query.keys, limit: query.limit, at: query.revision == keyspace.revision ? 0 : query.revision)
        let narrow = keyspace.narrowed(to: scan)
        var (rest, size) = (scan, 0)
        while measures, !rest.isFinished { size += Wire.Etcd.sizeInRange(narrow.nextSlice(&rest, of: .init(query.content))) }
        return (.version(narrow, scan), try summary(count: count, hasMore: query.limit > 0 && count > query.limit, keyspace, size: size))
    }

    private static func summary(
        count: UInt64, hasMore: Bool, _ keyspace: FrozenKeyspace, size: Int
    ) throws(OperationFailure) -> RangeSummary {
        // gRPC counts a message's bytes in 32 bits.
        guard size < Int(UInt32.max) - 1_000 else { throw OperationFailure(operation: 0, reason: .resultTooLarge) }
        return RangeSummary(page: KeyPage(count: count, hasMore: hasMore), revision: keyspace.revision, size: size)
    }
}
