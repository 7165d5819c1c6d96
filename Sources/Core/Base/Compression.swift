private import CISAL

/// What gRPC clients pack messages with, and the archive its objects. ISA-L does the work.
public enum Compression: Sendable {
    /// RFC 1952.
    case gzip
    /// RFC 1950: what gRPC, like HTTP, calls deflate.
    case zlib

    public enum Failure: Error, Equatable {
        case malformed
        /// More than `limit` bytes come out.
        case tooLong
        case overdue
    }

    /// Input is taken in pieces of this size. One piece of empty blocks takes 2 ms, since each block has its own tables.
    public static let pieceBytes = 4 << 10

    /// On arm64, ISA-L reads up to 32 bytes past the data that it packs or checksums. Its buffers have this much to spare.
    private static let slackBytes = 64

    /// Whether ISA-L packs a known text correctly. A linker that moves one of its tables breaks the checksums without any error.
    public static let isSound = packsKnownText { $0.deflate($1) }

    /// The checksums are those of Python's zlib. Unpacking alone would repeat an error in them.
    static func packsKnownText(_ pack: (Compression, Bytes) -> Bytes?) -> Bool {
        let plain = Bytes(utf8: (0..<1000).map { "key/\($0)=value;" }.joined())
        let trailers: [(Compression, [UInt8])] = [(.zlib, [75, 116, 38, 115]), (.gzip, [126, 150, 65, 17, 66, 54, 0, 0])]
        return trailers.allSatisfy { compression, trailer in
            guard let packed = pack(compression, plain), packed.array.suffix(trailer.count) == trailer[...] else { return false }
            return (try? packed.withUnsafeBytes { try compression.unpack($0, limit: plain.count) }) == plain
        }
    }

    /// Packs at ISA-L's level 1. Nil if the result would not be shorter than `plain`, and always unless `isSound`.
    public func pack(_ plain: Bytes) -> Bytes? { Self.isSound ? deflate(plain) : nil }

    private func deflate(_ plain: Bytes) -> Bytes? {
        guard plain.count > 1 else { return nil }
        // ISAL_DEF_LVL1_DEFAULT, a macro that Swift cannot import.
        let scratchBytes = 276 << 10
        let scratch = UnsafeMutablePointer<UInt8>.allocate(capacity: scratchBytes)
        let stream = UnsafeMutablePointer<isal_zstream>.allocate(capacity: 1)
        let source = UnsafeMutableRawBufferPointer.allocate(byteCount: plain.count + Self.slackBytes, alignment: 8)
        plain.withUnsafeBytes { source.copyMemory(from: $0) }
        defer {
            source.deallocate()
            scratch.deallocate()
            stream.deallocate()
        }
        isal_deflate_stateless_init(stream)
        (stream.pointee.level, stream.pointee.level_buf, stream.pointee.level_buf_size) = (1, scratch, UInt32(scratchBytes))
        (stream.pointee.gzip_flag, stream.pointee.end_of_stream) = (UInt16(self == .gzip ? IGZIP_GZIP : IGZIP_ZLIB), 1)
        let packed = Bytes(capacity: plain.count) { target in
            stream.pointee.next_in = source.baseAddress?.assumingMemoryBound(to: UInt8.self)
            stream.pointee.next_out = target.baseAddress?.assumingMemoryBound(to: UInt8.self)
            (stream.pointee.avail_in, stream.pointee.avail_out) = (UInt32(plain.count), UInt32(plain.count - 1))
            return isal_deflate_stateless(stream) == COMP_OK ? Int(stream.pointee.total_out) : 0
        }
        return packed.isEmpty ? nil : packed
    }

    /// Unpacks `packed`, and refuses bytes after its end: a second gzip member may hold the conditions of a transaction.
    /// Memory grows with what comes out, never with what a header promises.
    /// `isOverdue` is asked between pieces: empty blocks cost time without ever reaching `limit`.
    public func unpack(_ packed: UnsafeRawBufferPointer, limit: Int, isOverdue: () -> Bool = { false }) throws(Failure) -> Bytes {
        let state = UnsafeMutablePointer<inflate_state>.allocate(capacity: 1)
        defer { state.deallocate() }
        isal_inflate_init(state)
        state.pointee.crc_flag = UInt32(self == .gzip ? ISAL_GZIP_NO_HDR_VER : ISAL_ZLIB)
        // The library takes a pointer through which it does not write.
        state.pointee.next_in = UnsafeMutableRawPointer(mutating: packed.baseAddress)?.assumingMemoryBound(to: UInt8.self)
        var unread = self == .gzip ? try Self.skipGzipHeader(state, of: packed.count) : packed.count
        let deflated = unread
        var capacity = min(limit, max(1024, 4 * packed.count)) + 1
        var base = UnsafeMutableRawPointer.allocate(byteCount: capacity + Self.slackBytes, alignment: 8)
        defer { base.deallocate() }
        var count = 0
        while true {
            if state.pointee.avail_in == 0, unread > 0 {
                guard unread == deflated || !isOverdue() else { throw .overdue }
                state.pointee.avail_in = UInt32(min(unread, Self.pieceBytes))
                unread -= Int(state.pointee.avail_in)
            }
            state.pointee.next_out = (base + count).assumingMemoryBound(to: UInt8.self)
            state.pointee.avail_out = UInt32(capacity - count)
            guard isal_inflate(state) == ISAL_DECOMP_OK else { throw .malformed }
            count = Int(state.pointee.total_out)
            guard count <= limit else { throw .tooLong }
            if state.pointee.block_state == ISAL_BLOCK_FINISH { break }
            guard count == capacity else {
                // Room is left, and yet there is no end: the packed bytes are cut short, or the next piece is needed.
                guard state.pointee.avail_in == 0, unread > 0 else { throw .malformed }
                continue
            }
            capacity = min(limit + 1, 4 * capacity)
            let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity + Self.slackBytes, alignment: 8)
            larger.copyMemory(from: base, byteCount: count)
            base.deallocate()
            base = larger
        }
        // ISA-L keeps bytes that it has read ahead as bits.
        guard unread == 0, state.pointee.avail_in == 0, state.pointee.read_in_length < 8 else { throw .malformed }
        return Bytes(copying: UnsafeRawBufferPointer(start: base, count: count))
    }

    /// Returns how many of `count` bytes follow the header. `isal_inflate` misreads a header that spans two pieces.
    private static func skipGzipHeader(_ state: UnsafeMutablePointer<inflate_state>, of count: Int) throws(Failure) -> Int {
        var header = isal_gzip_header()
        isal_gzip_header_init(&header)
        state.pointee.avail_in = UInt32(count)
        guard count > 0, isal_read_gzip_header(state, &header) == ISAL_DECOMP_OK else { throw .malformed }
        defer { state.pointee.avail_in = 0 }
        return Int(state.pointee.avail_in)
    }
}
