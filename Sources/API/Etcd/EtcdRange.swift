import Base
import GRPC
import Keyspace
import Server
import Wire

/// The answer to a Range that the loop has found, made as its client reads it.
struct EtcdRangeMessage: MessageSource {
    /// A piece stays in the processor's cache until it is sent. A whole page of large values would not.
    static let pieceBytes = 64 << 10

    let count: Int
    private var head: Bytes?
    private let found: FoundRange
    private var taken = 0

    init(_ found: FoundRange, _ header: Wire.Etcd.Header, _ codec: Wire.Codec) {
        let head = codec.encodeEtcdRange([], count: found.page.count, hasMore: found.page.hasMore, header)
        count = head.count + found.size
        self.head = head
        self.found = found
    }

    mutating func next() -> Bytes { head.take() ?? Wire.Etcd.encodeRangePart(found.next(Self.pieceBytes, after: &taken)) }
}

extension Call {
    /// The answer to RangeStream: keys in as many messages as it takes, and in the last one the rest.
    func stream(_ range: RangeSummary, _ slice: Listing.Slice) {
        guard slice.isLast else { return slice.isEmpty ? () : send(codec.encodeEtcdRangeStream(slice.entries)) }
        send(codec.encodeEtcdRangeStream(slice.entries, count: range.page.count, hasMore: range.page.hasMore, header(range.revision)))
        finish()
    }

    /// The answer to a Range of any size: one message, of which each slice is a part.
    func sendPart(_ range: RangeSummary, _ slice: Listing.Slice) {
        var head = Bytes()
        if slice.isFirst {
            head = codec.encodeEtcdRange([], count: range.page.count, hasMore: range.page.hasMore, header(range.revision))
            exchange.beginMessage(length: head.count + range.size)
        }
        exchange.send(part: Wire.Etcd.encodeRangePart(slice.entries[...], after: head))
        if slice.isLast { finish() }
    }
}
