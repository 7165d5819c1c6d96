import Base

/// Where and when a copy of the store was taken: the headers of a backup, without its data.
public struct BackupOrigin: Equatable, Sendable {
    public var head: BackupHead
    public var content: SnapshotHead

    public init(head: BackupHead, content: SnapshotHead) { (self.head, self.content) = (head, content) }

    public func encode() -> Bytes {
        var writer = ByteWriter(capacity: 512)
        writer.write(head.encode())
        writer.write(UInt8(content.format))
        content.encode(into: &writer)
        return writer.finish()
    }

    /// Any bytes are safe to pass.
    public init(decoding bytes: Bytes) throws(BackupFault) {
        let start = BackupFormat.headBytes
        guard bytes.count > start else { throw .truncated(at: UInt64(bytes.count)) }
        head = try BackupHead(decoding: bytes[0..<start])
        let format = Int(bytes[start])
        guard format <= SnapshotFormat.version else { throw .newerFormat(format, at: UInt64(start)) }
        var fields = FieldReader(bytes[start + 1..<bytes.count])
        guard let content = try? SnapshotHead(from: &fields, format: format), fields.remaining == 0, content.index == head.index else {
            throw .damaged(at: UInt64(start), "invalid snapshot header")
        }
        self.content = content
    }
}
