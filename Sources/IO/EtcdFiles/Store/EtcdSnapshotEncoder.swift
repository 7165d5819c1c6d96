import Base
import Keyspace
import Wire

/// Writes a version of the store as etcd's snapshot: a bbolt file, then its SHA-256 (docs/internals/backup-format.md).
public struct EtcdSnapshotEncoder {
    private var writer: BoltWriter
    private var sum: SHA256? = SHA256()

    public init(_ store: KeyspaceExport, origin: BackupOrigin, pieceBytes: Int) {
        let compacted = StoredRevision(main: store.revision, sub: 0, isDeletion: false).bytes
        // A new etcd is at revision 1, and has compacted nothing.
        var meta = store.revision > 1 ? [BoltRecord("finishedCompactRev", compacted), BoltRecord("scheduledCompactRev", compacted)] : []
        meta.append(BoltRecord("storageVersion", Bytes(utf8: Wire.Etcd.clusterVersion)))
        let auth = [
            BoltRecord("authEnabled", [store.auth.isOn ? 1 : 0]), BoltRecord("authRevision", Bytes(bigEndian: store.auth.revision)),
        ]
        let empty: [Bytes] = ["alarm", "cluster", "members", "members_removed"]
        let buckets = [
            BoltBucket("key", AnySequence { KeyRecords(store) }),
            BoltBucket("lease", store.leases.lazy.map { BoltRecord($0) }),
            BoltBucket("meta", meta),
            BoltBucket("auth", auth),
            BoltBucket("authUsers", store.auth.users.lazy.map { BoltRecord($0) }),
            BoltBucket("authRoles", store.auth.roles.lazy.map { BoltRecord($0) }),
            NativeBucket.make(store, origin),
        ]
        writer = BoltWriter(buckets + empty.map { BoltBucket($0, []) }, pieceBytes: pieceBytes)
    }

    /// Bytes of the file after the last piece. As in etcd, the SHA-256 does not count.
    public var bytesLeft: Int { writer.bytesLeft }

    /// The next piece, or nil at the end. The first pieces are empty, while the size of the file is worked out.
    public mutating func next() -> Bytes? {
        guard let piece = writer.next() else { return sum.take()?.finish() }
        sum?.add(piece)
        return piece
    }
}

/// The `key` bucket as etcd leaves it after compacting to the current revision: the live keys, and that revision's tombstones.
private struct KeyRecords: IteratorProtocol {
    private let revision: UInt64
    private let entries: AnyIterator<KeyEntry>
    private let deleted: AnyIterator<Bytes>
    private var last = StoredRevision(main: 0, sub: 0, isDeletion: false)

    init(_ store: KeyspaceExport) {
        revision = store.revision
        entries = AnyIterator(store.entries.makeIterator())
        deleted = AnyIterator(store.deletedKeys.makeIterator())
    }

    mutating func next() -> BoltRecord? {
        if let entry = entries.next() { return BoltRecord(entry, at: place(in: entry.modified, isDeletion: false)) }
        // etcdutl reports and bumps the revision of the last record. A tombstone of the empty key marks it, unseen by clients.
        guard let key = deleted.next() ?? (max(last.main, 1) < revision ? Bytes() : nil) else { return nil }
        return BoltRecord(tombstone: key, at: place(in: revision, isDeletion: true))
    }

    private mutating func place(in main: UInt64, isDeletion: Bool) -> StoredRevision {
        last = StoredRevision(main: main, sub: main == last.main ? last.sub + 1 : 0, isDeletion: isDeletion)
        return last
    }
}
