import GRPC

/// Bounds the memory of slow readers. A response shares its values with the store until they are overwritten, and then keeps them alone.
final class PinnedVersions {
    /// Among more listings than this, each change may copy a whole leaf, which has four times the bytes that a change counts.
    private static let manyListings = 16

    private let maxBytesKept: Int
    /// `written`: `Keyspace.bytesWritten` when the listing began, or when the range was last charged.
    private var listings: [ObjectIdentifier: (call: Call, written: Int)] = [:]
    private var ranges: [(call: Call, uncharged: Int, written: Int)] = []

    init(maxBytesKept: Int) { self.maxBytesKept = maxBytesKept }

    func add(listing call: Call, written: Int) {
        let id = ObjectIdentifier(call)
        listings[id] = (call, written)
        call.whenEnded { [self] in listings[id] = nil }
    }

    func add(range: FoundRange, for call: Call, written: Int) { ranges.append((call, range.size, written)) }

    /// Ends listings that may keep too much, and charges unread ranges to their connections.
    func review(written: Int) {
        let limit = listings.count > Self.manyListings ? maxBytesKept / 4 : maxBytesKept
        for (call, start) in listings.values where written - start > limit {
            call.fail(Status(.resourceExhausted, "\(limit >> 20) MiB were written since this listing began: resume after the last key"))
        }
        ranges = ranges.compactMap { range in
            let more = min(range.uncharged, max(written - range.written, 0))
            return range.call.exchange.countUnsent(more) ? (range.call, range.uncharged - more, written) : nil
        }
    }
}
