import Base
import GRPC
import Keyspace
import Server
import Wire

/// The answer to a large Range, made as its client reads it.
struct EtcdRangeMessage: MessageSource {
    /// A piece stays in the processor's cache until it is sent. A whole page of large values would not.
    static let pieceBytes = 64 << 10

    let count: Int
    private var head: Bytes?
    private let found: FoundRange

    init(_ found: FoundRange, _ header: Wire.Etcd.Header, _ codec: Wire.Codec) {
        let head = codec.encodeEtcdRange([], count: found.page.count, hasMore: found.page.hasMore, header)
        count = head.count + found.size
        self.head = head
        self.found = found
    }

    mutating func next() -> Bytes { head.take() ?? Wire.Etcd.encodeRangePart(found.takeNext(Self.pieceBytes)) }
}

extension Call {
    /// The answer to RangeStream: keys in as many messages as it takes, and in the last one the rest.
    func stream(_ found: FoundRange) {
        func goOn() {
            while exchange.isWritable, !isClosed {
                let entries = Array(found.takeNext(128 << 10))
                if found.isTaken {
                    send(codec.encodeEtcdRangeStream(entries, count: found.page.count, hasMore: found.page.hasMore, header(found.revision)))
                    return finish()
                }
                send(codec.encodeEtcdRangeStream(entries))
            }
        }
        exchange.countUnsent(found.heldBytes)
        exchange.onWritable = goOn
        goOn()
    }
}
