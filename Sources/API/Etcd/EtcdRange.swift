import Base
import GRPC
import Keyspace
import Server
import Wire

/// The answer to a large Range, made as its client reads it.
struct EtcdRangeMessage: MessageSource {
    private static let pieceBytes = 64 << 10

    let count: Int
    private var head: Bytes?
    private let found: FoundRange
    private let codec: Wire.Codec

    init(_ found: FoundRange, _ header: Wire.Etcd.Header, _ codec: Wire.Codec) {
        let head = codec.encodeEtcdRange([], count: found.page.count, hasMore: found.page.hasMore, header)
        count = head.count + found.size
        self.head = head
        self.found = found
        self.codec = codec
    }

    mutating func next() -> Bytes { head.take() ?? codec.encodeEtcdRange(found.takeNext(Self.pieceBytes)) }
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
