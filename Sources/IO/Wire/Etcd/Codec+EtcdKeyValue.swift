import Base
import CProto
import CProtobufC
import Keyspace

// Keys and values as etcd shows them.
extension Wire.Codec {
    /// In the arena; it points at the bytes of `entry`, which the caller keeps alive.
    func buildEtcd(_ entry: KeyEntry, withValue: Bool = true) -> UnsafeMutablePointer<Mvccpb__KeyValue> {
        let message = arena.make(mvccpb__key_value__init)
        message.pointee.key = ProtobufCBinaryData(borrowing: entry.key)
        (message.pointee.create_revision, message.pointee.mod_revision) = (Int64(entry.created), Int64(entry.modified))
        (message.pointee.version, message.pointee.lease) = (Int64(entry.version), Int64(bitPattern: entry.lease))
        if withValue { message.pointee.value = buildEtcd(entry.value) }
        return message
    }

    func buildEtcd(_ value: Value) -> ProtobufCBinaryData {
        switch value {
        case .data(let data): ProtobufCBinaryData(borrowing: data)
        case .list(let items): items.json.withUnsafeBytes { arena.copy($0) }
        }
    }
}

extension Value {
    /// Data as it is, a list as a JSON array of strings.
    public var forEtcd: Bytes {
        switch self {
        case .data(let data): data
        case .list(let items): items.json
        }
    }
}

extension ItemList {
    fileprivate var json: Bytes {
        var writer = ByteWriter(capacity: packed.count + count + 2)
        writer.write(UInt8(ascii: "["))
        lendItems { item in
            if writer.count > 1 { writer.write(UInt8(ascii: ",")) }
            JSONText.write(string: item, into: &writer)
        }
        writer.write(UInt8(ascii: "]"))
        return writer.finish()
    }
}

extension KeyRange {
    /// As etcd names keys: one without `end`, all from `key` on when `end` is a zero byte, else those before `end`. Nothing is checked.
    init(etcd key: Bytes, end: Bytes) {
        self = end.isEmpty ? .key(key) : .span(from: key, before: end == [0] ? nil : end)
    }
}
