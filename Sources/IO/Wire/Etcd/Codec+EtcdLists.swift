public import Base
public import Keyspace

// The keys in the answer to Range are written by hand: protobuf-c walks a message's descriptor three times for each of them, which took
// a seventh of the time of a long list (docs/internals/decisions/runtime.md).
extension Wire.Codec {
    /// The answer to Range.
    public func encodeEtcdRange(_ entries: ArraySlice<KeyEntry>, count: UInt64 = 0, hasMore: Bool = false, _ header: Wire.Etcd.Header)
        -> Bytes
    {
        Wire.Etcd.encodeRangePart(entries, after: encodeEtcdRangeHead(count: count, hasMore: hasMore, header))
    }
}

// These need no codec, so any thread may call them.
extension Wire.Etcd {
    /// Some keys of a Range response. Concatenated parts form one message.
    public static func encodeRangePart(_ entries: ArraySlice<KeyEntry>, after head: Bytes = Bytes()) -> Bytes {
        entries.withUnsafeBufferPointer { entries in
            var room = head.count
            for place in entries.indices { room += entries[place].key.count + entries[place].valueSize + 32 }
            var writer = ByteWriter(capacity: room)
            writer.write(head)
            for place in entries.indices { entries[place].write(into: &writer) }
            return writer.finish()
        }
    }

    /// How many bytes keys take in the answer to Range.
    public static func sizeInRange(_ entries: [KeyEntry]) -> Int {
        entries.withUnsafeBufferPointer { entries in
            entries.indices.reduce(0) { total, place in
                let valueBytes = entries[place].isList ? entries[place].value.forEtcd.count : entries[place].valueSize
                return total + size(ofBytes: entries[place].etcdSize(valueBytes: valueBytes))
            }
        }
    }
}

extension KeyEntry {
    /// Of its `mvccpb.KeyValue`.
    fileprivate func etcdSize(valueBytes: Int) -> Int {
        size(ofBytes: key.count) + size(ofNumber: created) + size(ofNumber: modified) + size(ofNumber: version)
            + size(ofBytes: valueBytes) + size(ofNumber: lease)
    }

    /// As an element of `RangeResponse.kvs`. The numbers are those of proto/etcd.
    fileprivate func write(into writer: inout ByteWriter) {
        let value = value.forEtcd
        writer.writeTag(field: 2, .lengthDelimited)
        writer.writeVarint(UInt64(etcdSize(valueBytes: value.count)))
        writer.write(field: 1, key)
        writer.write(field: 2, created)
        writer.write(field: 3, modified)
        writer.write(field: 4, version)
        writer.write(field: 5, value)
        writer.write(field: 6, lease)
    }
}

// proto3 leaves out a field that is empty or zero. A tag takes one byte here.
private func size(ofBytes count: Int) -> Int { count == 0 ? 0 : 1 + varintLength(UInt64(count)) + count }
private func size(ofNumber number: UInt64) -> Int { number == 0 ? 0 : 1 + varintLength(number) }

extension ByteWriter {
    fileprivate mutating func write(field: Int, _ number: UInt64) {
        guard number != 0 else { return }
        writeTag(field: field, .varint)
        writeVarint(number)
    }

    fileprivate mutating func write(field: Int, _ bytes: Bytes) {
        guard !bytes.isEmpty else { return }
        writeTag(field: field, .lengthDelimited)
        writeVarint(UInt64(bytes.count))
        write(bytes)
    }
}
