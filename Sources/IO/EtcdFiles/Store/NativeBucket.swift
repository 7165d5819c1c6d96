import Base
import Keyspace
import Wire

/// The bucket for what etcd's schema cannot express (docs/internals/backup-format.md).
///
/// etcd keeps the bucket but never updates it. So etcd's buckets are authoritative, and a record here applies only while the etcd
/// records that it describes are unchanged.
enum NativeBucket {
    static let name: Bytes = "swiftwater"

    /// The first byte of a record's key.
    private enum Kind: UInt8 {
        case origin = 1, users, lease, list

        func key(_ number: UInt64) -> Bytes { Bytes([rawValue]).appending(Bytes(bigEndian: number)) }
    }

    static func make(_ store: KeyspaceExport, _ origin: BackupOrigin) -> BoltBucket {
        var single = [BoltRecord(Kind.origin.key(0), origin.encode())]
        if let users = store.auth.encode() { single.append(BoltRecord(Kind.users.key(0), Bytes(), suffix: users)) }
        let leases = store.leases.lazy.compactMap { record($0) }
        let lists = store.lists.enumerated().lazy.compactMap { record($1, number: $0) }
        return BoltBucket(name, [AnySequence(single), AnySequence(leases), AnySequence(lists)].joined())
    }

    private static func record(_ lease: StoredLease) -> BoltRecord? {
        guard lease.isOwn || lease.isOver || lease.ttlMs % 1000 != 0 else { return nil }
        var writer = ByteWriter()
        for number in [lease.id, lease.ttlMs, lease.isOwn ? 1 : 0, lease.isOver ? 1 : 0] { writer.writeVarint(number) }
        return BoltRecord(Kind.lease.key(lease.id), writer.finish())
    }

    /// Lists are numbered, since bbolt's keys are shorter than the store's.
    private static func record(_ entry: KeyEntry, number: Int) -> BoltRecord? {
        guard case .list(let list) = entry.value else { return nil }
        var writer = ByteWriter()
        writer.writeVarint(entry.modified)
        writer.writeVarint(UInt64(entry.key.count))
        writer.write(entry.key)
        return BoltRecord(Kind.list.key(UInt64(number)), writer.finish(), suffix: list.packed)
    }
}

extension NativeBucket {
    static func origin(in file: borrowing BoltFile) throws(EtcdFileError) -> BackupOrigin? {
        var origin: BackupOrigin?
        try file.forEach(in: name) { (key, value) throws(EtcdFileError) in
            if try kind(of: key, file) == .origin { origin = try decodeOrigin(value, file) }
        }
        return origin
    }

    /// Applies the records that are still valid to the keyspace loaded from `file`. Returns warnings about lost settings.
    static func apply(_ file: borrowing BoltFile, to keyspace: inout Keyspace, isUsedByEtcd: Bool) throws(EtcdFileError) -> [String] {
        var warnings: [String] = []
        var leases: [Bytes: StoredLease] = [:]
        try file.forEach(in: name) { (key, value) throws(EtcdFileError) in
            var reader = ByteReader(value)
            switch try kind(of: key, file) {
            case .origin: keyspace.restoreLimits(from: try decodeOrigin(value, file).content)
            case .users:
                guard let saved = try? AuthTable(decoding: value) else { throw damaged(file) }
                warnings += try restore(saved, file, &keyspace)
            case .lease:
                guard let numbers = try? (0..<4).map({ _ in try reader.readVarint() }), Lease.etcdTimesToLive.contains(numbers[1])
                else { throw damaged(file) }
                let lease = StoredLease(id: numbers[0], ttlMs: numbers[1], isOwn: numbers[2] == 1, isOver: numbers[3] == 1)
                leases[BoltRecord(lease).value] = lease
            case .list:
                guard let modified = try? reader.readVarint(), let key = try? reader.readLengthDelimited(),
                    let list = try? ItemList(validating: value[reader.offset..<value.count])
                else { throw damaged(file) }
                if let entry = keyspace.entry(for: key), entry.modified == modified, entry.value == .data(Value.list(list).forEtcd) {
                    keyspace.restore(list, at: key)
                }
            }
        }
        try file.forEach(in: "lease") { _, value in
            guard var lease = leases[value] else { return }
            if isUsedByEtcd {
                // In etcd it was an ordinary lease, and etcd's log may still attach other keys to it.
                guard !lease.isOver else { return }
                lease.isOwn = false
            }
            keyspace.restore(lease)
        }
        return warnings
    }

    /// All or nothing: a role that etcd has deleted and added again looks unchanged, and must not get its old rights back.
    private static func restore(_ saved: AuthTable, _ file: borrowing BoltFile, _ keyspace: inout Keyspace) throws(EtcdFileError)
        -> [String]
    {
        var stored: [Bytes] = []
        for bucket: Bytes in ["authUsers", "authRoles"] { try file.forEach(in: bucket) { _, value in stored.append(value) } }
        let (users, roles) = (saved.users, saved.roles)
        let written = users.map { BoltRecord($0).value } + roles.map { BoltRecord($0).value }
        if saved.revision == keyspace.auth.revision, stored == written {
            // Enabling authentication does not change the revision.
            keyspace.restore(AuthTable(isOn: keyspace.auth.isOn, revision: saved.revision, users: users, roles: roles))
            return []
        }
        guard roles.contains(where: \.administers) || users.contains(where: { $0.quota != Quota() }) else { return [] }
        return ["etcd has changed users or roles since Swiftwater saved this data: set administer rights and user limits again"]
    }

    private static func kind(of key: Bytes, _ file: borrowing BoltFile) throws(EtcdFileError) -> Kind {
        guard !key.isEmpty, let kind = Kind(rawValue: key[0]) else { throw damaged(file) }
        return kind
    }

    private static func decodeOrigin(_ value: Bytes, _ file: borrowing BoltFile) throws(EtcdFileError) -> BackupOrigin {
        do { return try BackupOrigin(decoding: value) } catch { throw damaged(file) }
    }

    private static func damaged(_ file: borrowing BoltFile) -> EtcdFileError {
        EtcdFileError("\(file.name) is damaged, or from a later release: its 'swiftwater' bucket cannot be read", code: .damaged)
    }
}
