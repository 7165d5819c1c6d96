import Base
import Keyspace
import Wire

// The records of etcd's buckets. protobuf-c would copy each value, and the writer reads every record twice.
extension BoltRecord {
    /// `mvccpb.KeyValue`, with the value as its last field.
    init(_ entry: KeyEntry, at revision: StoredRevision) {
        let value = entry.value.forEtcd
        var writer = ByteWriter(capacity: entry.key.count + 64)
        writer.put(1, bytes: entry.key)
        writer.put(2, number: entry.created)
        writer.put(3, number: entry.modified)
        writer.put(4, number: entry.version)
        if entry.lease != 0 { writer.put(6, number: entry.lease) }
        writer.writeTag(field: 5, .lengthDelimited)
        writer.writeVarint(UInt64(value.count))
        self.init(revision.bytes, writer.finish(), suffix: value)
    }

    init(tombstone key: Bytes, at revision: StoredRevision) {
        var writer = ByteWriter()
        writer.put(1, bytes: key)
        self.init(revision.bytes, writer.finish())
    }

    /// `leasepb.Lease`. etcd omits a zero in field 3, so the record differs from any that etcd writes for the same id and TTL.
    init(_ lease: StoredLease) {
        var writer = ByteWriter()
        writer.put(1, number: lease.id)
        writer.put(2, number: lease.isOver ? 1 : Lease(id: lease.id, ttlMs: lease.ttlMs).etcdSeconds)
        writer.put(3, number: 0)
        self.init(Bytes(bigEndian: lease.id), writer.finish())
    }

    /// `authpb.User`. To etcd, a scrypt hash matches no password.
    init(_ user: User) {
        var writer = ByteWriter()
        writer.put(1, bytes: user.name)
        writer.put(2, bytes: user.passwordHash)
        for role in user.roles { writer.put(3, bytes: role) }
        var options = ByteWriter()
        options.put(1, number: user.passwordHash.isEmpty ? 1 : 0)
        writer.put(4, bytes: options.finish())
        self.init(user.name, writer.finish())
    }

    /// `authpb.Role`.
    init(_ role: UserRole) {
        var writer = ByteWriter()
        writer.put(1, bytes: role.name)
        // A range that ends before the first key allows nothing, but to etcd that end means "no end".
        for permission in role.permissions where permission.keys.bounds.end != [0] {
            let start = permission.keys.bounds.start
            var part = ByteWriter()
            part.put(1, number: UInt64(permission.kind.rawValue))
            // etcd sorts an empty start after all keys.
            part.put(2, bytes: start.isEmpty ? [0] : start)
            part.put(3, bytes: permission.keys.etcdEnd)
            writer.put(2, bytes: part.finish())
        }
        self.init(role.name, writer.finish())
    }
}

extension ByteWriter {
    fileprivate mutating func put(_ field: Int, number: UInt64) {
        writeTag(field: field, .varint)
        writeVarint(number)
    }

    fileprivate mutating func put(_ field: Int, bytes: Bytes) {
        guard !bytes.isEmpty else { return }
        writeTag(field: field, .lengthDelimited)
        writeVarint(UInt64(bytes.count))
        write(bytes)
    }
}

extension Bytes {
    init(bigEndian number: UInt64) { self = Swift.withUnsafeBytes(of: number.bigEndian) { Bytes(copying: $0) } }
}
