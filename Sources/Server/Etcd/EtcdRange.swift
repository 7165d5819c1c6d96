import Base
import GRPC
import Keyspace
import Wire

/// A page of a store, and how long its keys are in an answer. One thread at a time has it: a class, so that the loop never copies the page.
final class FoundRange: @unchecked Sendable {
    let page: KeyPage
    let size: Int
    /// Memory that the page holds beside the store's.
    let heldBytes: Int
    /// How many of its entries were handed out.
    private var taken = 0

    init(page: KeyPage, copiedBytes: Int = 0) {
        self.page = page
        heldBytes = page.entries.capacity * MemoryLayout<KeyEntry>.stride + copiedBytes
        size = Wire.Codec().sizeInEtcdRange(page.entries)
    }

    /// To let go of the entries takes as long as it took to find them: not on the loop.
    deinit {
        if !page.entries.isEmpty { Task.detached(priority: .background) { [page] in withExtendedLifetime(page) {} } }
    }

    static func search(_ keyspace: FrozenKeyspace, _ query: RangeQuery) -> Result<FoundRange, OperationFailure> {
        do throws(OperationFailure) {
            let page = try keyspace.find(query)
            let found = FoundRange(page: page, copiedBytes: keyspace.copiedBytes(of: page, for: query))
            // gRPC counts a message's bytes in 32 bits.
            guard found.size < Int(UInt32.max) - 1_000 else { throw OperationFailure(operation: 0, reason: .resultTooLarge) }
            return .success(found)
        } catch {
            return .failure(error)
        }
    }

    var isTaken: Bool { taken == page.entries.count }

    /// The next entries, of about so many bytes.
    func takeNext(_ bytes: Int) -> ArraySlice<KeyEntry> {
        let first = taken
        page.entries.withUnsafeBufferPointer { entries in
            var size = 0
            while size < bytes, taken < entries.count {
                size += entries[taken].key.count + entries[taken].value.size + 32
                taken += 1
            }
        }
        return page.entries[first..<taken]
    }
}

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

/// The answer to RangeStream: keys in as many messages as it takes, and in the last one the rest.
final class EtcdRangeStream {
    private static let messageBytes = 128 << 10

    private let call: ServerCall
    private let found: FoundRange
    private let header: Wire.Etcd.Header
    private let codec: Wire.Codec

    private init(_ call: ServerCall, _ found: FoundRange, _ header: Wire.Etcd.Header, _ codec: Wire.Codec) {
        self.call = call
        self.found = found
        self.header = header
        self.codec = codec
    }

    static func begin(_ call: ServerCall, _ found: FoundRange, _ header: Wire.Etcd.Header, _ codec: Wire.Codec) {
        let stream = EtcdRangeStream(call, found, header, codec)
        call.countUnsent(found.heldBytes)
        // The call holds the stream, as long as it is open.
        call.onWritable = { stream.goOn() }
        stream.goOn()
    }

    private func goOn() {
        while call.isWritable, !call.isClosed {
            let entries = Array(found.takeNext(Self.messageBytes))
            guard found.isTaken else {
                call.send(codec.encodeEtcdRangeStream(entries))
                continue
            }
            call.send(codec.encodeEtcdRangeStream(entries, count: found.page.count, hasMore: found.page.hasMore, header))
            return call.finish()
        }
    }
}

/// An answer shares its values with the store, until they are overwritten: from then on it alone keeps them, and its client pays.
final class UnreadRange {
    private let call: ServerCall
    private var uncounted: Int
    private var written: Int

    init(_ call: ServerCall, size: Int, written: Int) { (self.call, uncounted, self.written) = (call, size, written) }

    /// `now`: `Keyspace.bytesWritten`. False when the answer is gone.
    func count(written now: Int) -> Bool {
        let more = min(uncounted, max(now - written, 0))
        (uncounted, written) = (uncounted - more, now)
        return call.countUnsent(more)
    }
}
