import Base
import Keyspace
import Wire

/// How etcd names what it stores: 8 bytes of revision, `_`, 8 bytes of place within it, all big-endian; and `t` for a deletion.
public struct StoredRevision: Comparable, Sendable {
    public var main: UInt64
    public var sub: UInt64
    public var isDeletion: Bool

    public init(main: UInt64, sub: UInt64, isDeletion: Bool) {
        (self.main, self.sub, self.isDeletion) = (main, sub, isDeletion)
    }

    public init?(_ bytes: Bytes) {
        guard bytes.count == 17 || bytes.count == 18 && bytes[17] == UInt8(ascii: "t"), bytes[8] == UInt8(ascii: "_") else { return nil }
        let numbers = bytes.withUnsafeBytes { bytes in
            [0, 9].map { UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: $0, as: UInt64.self)) }
        }
        guard numbers[0] < MirrorBatch.ceiling else { return nil }
        self.init(main: numbers[0], sub: numbers[1], isDeletion: bytes.count == 18)
    }

    var bytes: Bytes {
        var writer = ByteWriter(capacity: 18)
        writer.write(main.byteSwapped)
        writer.write(UInt8(ascii: "_"))
        writer.write(sub.byteSwapped)
        if isDeletion { writer.write(UInt8(ascii: "t")) }
        return writer.finish()
    }

    public static func < (a: Self, b: Self) -> Bool { (a.main, a.sub) < (b.main, b.sub) }

    /// What stands under that name; nil when it is not what it should be.
    func change(_ value: Bytes, _ codec: Wire.Codec) -> KeyChange? {
        guard let entry = try? codec.decodeEtcdRecord(value), !entry.key.isEmpty else { return nil }
        if isDeletion { return KeyChange(key: entry.key, revision: main, now: nil) }
        guard entry.modified == main, entry.created <= main, entry.created > 0, (1..<1 << 62).contains(entry.version) else { return nil }
        return KeyChange(key: entry.key, revision: main, now: entry)
    }
}
