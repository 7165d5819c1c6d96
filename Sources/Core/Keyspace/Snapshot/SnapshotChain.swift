import Base

/// Follows the checksums of a snapshot from chunk to chunk without decoding them. The bytes may come from any copy of the snapshot.
public struct SnapshotChain: Sendable {
    /// Everything before this byte checks out.
    public private(set) var offset = 0
    public private(set) var isAtEnd = false
    private var checksum: UInt32 = 0

    public init() {}

    /// Takes bytes from `offset` on, and answers the whole chunks at their beginning.
    public mutating func follow(_ bytes: Bytes) -> Bytes {
        var count = 0
        bytes.withUnsafeBytes { buffer in
            while !isAtEnd, let size = take(UnsafeRawBufferPointer(rebasing: buffer[count...])) { count += size }
        }
        offset += count
        return bytes[0..<count]
    }

    /// The size of the next chunk, if `bytes` begin with it.
    private mutating func take(_ bytes: UnsafeRawBufferPointer) -> Int? {
        func number(_ offset: Int) -> UInt32 { UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)) }
        guard bytes.count >= SnapshotFormat.chunkHeadBytes, number(0) == SnapshotFormat.magic else { return nil }
        let size = SnapshotFormat.chunkHeadBytes + Int(number(8))
        guard size <= bytes.count, number(12) == SnapshotFormat.checksum(of: .init(rebasing: bytes[..<size]), after: checksum)
        else { return nil }
        checksum = number(12)
        isAtEnd = bytes[6] == SnapshotFormat.ChunkKind.end.rawValue
        return size
    }
}

extension SnapshotHead {
    /// From the first bytes of a snapshot, whatever stands behind it; nil when the head itself is damaged.
    public init?(beginning bytes: Bytes) {
        var chain = SnapshotChain()
        var decoder = SnapshotDecoder(checking: ())
        do { try decoder.feed(chain.follow(bytes)) } catch { return nil }
        guard let head = decoder.head else { return nil }
        self = head
    }
}
