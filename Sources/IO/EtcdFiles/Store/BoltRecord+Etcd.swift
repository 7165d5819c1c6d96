import Base
import Keyspace
import Wire

// The records of etcd's buckets. protobuf-c would copy each value, and the writer reads every record twice.
extension BoltRecord {
    /// `mvccpb.KeyValue`, with the value as its last field.
    init(_ entry: KeyEntry, at revision: StoredRevision) {
        let value = entry.value.forEtcd
        var writer = ByteWriter(capacity: entry.key.count + 64)
        writer.write(field: .bytes(1, entry.key))
        writer.write(field: .number(2, entry.created))
        writer.write(field: .number(3, entry.modified))
        writer.write(field: .number(4, entry.version))
        if entry.lease != 0 { writer.write(field: .number(6, entry.lease)) }
        writer.writeTag(field: 5, .lengthDelimited)
        writer.writeVarint(UInt64(value.count))
        self.init(revision.bytes, writer.finish(), suffix: value)
    }

    init(tombstone key: Bytes, at revision: StoredRevision) { self.init(revision.bytes, Bytes(message: unlessEmpty(1, key))) }

    /// `leasepb.Lease`. etcd omits a zero in field 3, so the record differs from any that etcd writes for the same id and TTL.
    init(_ lease: StoredLease) {
        let seconds = lease.isOver ? 1 : Lease(id: lease.id, ttlMs: lease.ttlMs).etcdSeconds
        self.init(Bytes(bigEndian: lease.id), Bytes(message: [.number(1, lease.id), .number(2, seconds), .number(3, 0)]))
    }

    /// `authpb.User`. To etcd, a scrypt hash matches no password.
    init(_ user: User) {
        var fields: [ProtoField] = [.bytes(1, user.name)] + unlessEmpty(2, user.passwordHash)
        fields += user.roles.map { .bytes(3, $0) }
        fields.append(.message(4, [.number(1, user.passwordHash.isEmpty ? 1 : 0)]))
        self.init(user.name, Bytes(message: fields))
    }

    /// `authpb.Role`.
    init(_ role: UserRole) {
        var fields: [ProtoField] = [.bytes(1, role.name)]
        // A range that ends before the first key allows nothing, but to etcd that end means "no end".
        for permission in role.permissions where permission.keys.bounds.end != [0] {
            let start = permission.keys.bounds.start
            // etcd sorts an empty start after all keys.
            let head: [ProtoField] = [.number(1, UInt64(permission.kind.rawValue)), .bytes(2, start.isEmpty ? [0] : start)]
            fields.append(.message(2, head + unlessEmpty(3, permission.keys.etcdEnd)))
        }
        self.init(role.name, Bytes(message: fields))
    }
}

private func unlessEmpty(_ field: Int, _ bytes: Bytes) -> [ProtoField] { bytes.isEmpty ? [] : [.bytes(field, bytes)] }

extension Bytes {
    init(bigEndian number: UInt64) { self = Swift.withUnsafeBytes(of: number.bigEndian) { Bytes(copying: $0) } }
}
