import Base
import Glibc
import Keyspace
import Wire

/// The store of an etcd as its file has it: what `etcdctl snapshot save` wrote, or `member/snap/db` of a member that does not run. It holds the
/// changes since etcd's last compaction, and before that what each key was last.
public struct EtcdFile: ~Copyable {
    public var keyspace = Keyspace()
    /// Whether a checksum vouches for all of it. A member's own file has none.
    public private(set) var isVerified = false
    /// See `origin(of:)`.
    public private(set) var origin: BackupOrigin?
    /// Native settings that were dropped, because etcd has changed what they belonged to.
    public private(set) var warnings: [String] = []

    public struct Progress {
        public var bytes: UInt64
        public var total: UInt64
        /// Nil while the checksum is being verified.
        public var revision: UInt64?
        /// The size of the keys and history loaded so far.
        public var storeBytes = 0
    }

    private static let pieceBytes = 1 << 20

    /// History beyond `quota` bytes is dropped (0: no quota).
    public init(_ file: borrowing BoltFile, quota: Int, nowMs: UInt64, progress: (Progress) throws(EtcdFileError) -> Void = { _ in })
        throws(EtcdFileError)
    {
        isVerified = try Self.verify(file, progress)
        guard try file.has("key"), try file.has("meta") else {
            throw EtcdFileError("\(file.name) is damaged, or not etcd's: it lacks the 'key' or 'meta' bucket", code: .damaged)
        }
        let (compacted, isBumped) = try Self.compaction(in: file)
        var leases: [Lease] = []
        try file.forEach(in: "lease") { (_, value) throws(EtcdFileError) in
            guard let lease = Lease(stored: value) else {
                throw EtcdFileError("\(file.name) is damaged: a lease cannot be read", code: .damaged)
            }
            leases.append(lease)
        }
        var loader = MirrorLoader(
            compacted: isBumped ? compacted - 1 : compacted, leases: leases, users: try file.users(), quota: quota, nowMs: nowMs)
        let codec = Wire.Codec()
        var (last, bytes) = (StoredRevision(main: 0, sub: 0, isDeletion: false), UInt64(0))
        try file.forEach(in: "key") { (name, value) throws(EtcdFileError) in
            // `etcdutl snapshot restore --bump-revision` leaves an empty record at the revision that it marks as compacted.
            // `EtcdSnapshotEncoder` may leave an empty tombstone there.
            if value.isEmpty, let marker = StoredRevision(name), marker.main <= compacted, marker.sub == 0 {
                if isBumped, marker.main == compacted { loader.add(KeyChange(key: Bytes(), revision: compacted, now: nil)) }
                return
            }
            guard let revision = StoredRevision(name), revision > last, let change = revision.change(value, codec) else {
                throw EtcdFileError("\(file.name) is damaged: the data after revision \(last.main) cannot be read", code: .damaged)
            }
            last = revision
            loader.add(change)
            bytes += UInt64(value.count)
            try progress(Progress(bytes: bytes, total: file.size, revision: last.main, storeBytes: loader.storeBytes))
        }
        keyspace = loader.finish()
        // A bumped revision is known to have changed nothing, so a watch may start there, as in etcd.
        if isBumped { keyspace.replay(compaction: compacted) }
        // The history names leases that have ended.
        if keyspace.leaseCount > leases.count { keyspace.removeLeases(notIn: Set(leases.map(\.id))) }
        origin = try Self.origin(of: file)
        warnings = try NativeBucket.apply(file, to: &keyspace, isUsedByEtcd: origin == nil)
        // Another tool may have edited the file.
        if let saved = origin?.content, saved.keyCount != keyspace.count || max(saved.revision, 1) != keyspace.revision { origin = nil }
    }

    /// `isBumped`: the mark is from `--bump-revision`, which schedules a compaction and leaves it unfinished.
    private static func compaction(in file: borrowing BoltFile) throws(EtcdFileError) -> (revision: UInt64, isBumped: Bool) {
        var (scheduled, finished, isBumped) = (UInt64(0), UInt64(0), false)
        try file.forEach(in: "meta") { name, value in
            if name == "scheduledCompactRev" { scheduled = StoredRevision(value)?.main ?? 0 }
            if name == "finishedCompactRev" { finished = StoredRevision(value)?.main ?? 0 }
        }
        guard scheduled > finished else { return (finished, false) }
        let marker = StoredRevision(main: scheduled, sub: 0, isDeletion: false).bytes
        try file.forEach(in: "key") { name, value in isBumped = isBumped || value.isEmpty && name == marker }
        // An unfinished compaction may have removed some history already.
        return (scheduled, isBumped)
    }

    /// Where Swiftwater saved this snapshot. Nil if it did not, or if etcd has used the file since: etcd records its log index there.
    public static func origin(of file: borrowing BoltFile) throws(EtcdFileError) -> BackupOrigin? {
        var isUsed = false
        try file.forEach(in: "meta") { name, _ in isUsed = isUsed || name == "consistent_index" }
        return isUsed ? nil : try NativeBucket.origin(in: file)
    }

    /// What a client saved has a SHA-256 behind it, which makes its size odd.
    public static func verify(_ file: borrowing BoltFile, _ progress: (Progress) throws(EtcdFileError) -> Void) throws(EtcdFileError)
        -> Bool
    {
        guard BackupDecoder.mayHaveSum(file.size) else { return false }
        let end = file.size - UInt64(SHA256.size)
        var (sum, offset) = (SHA256(), UInt64(0))
        while offset < end {
            let piece = try file.bytes(at: offset, count: Int(min(end - offset, UInt64(pieceBytes))))
            sum.add(piece)
            offset += UInt64(piece.count)
            try progress(Progress(bytes: offset, total: end))
        }
        guard sum.finish() == (try file.bytes(at: end, count: SHA256.size)) else {
            throw EtcdFileError("\(file.name) is damaged: its checksum does not match", code: .damaged)
        }
        return true
    }
}

extension Lease {
    /// `leasepb.Lease`: the id under 1, the time to live in seconds under 2, and what was left of it when a leader last noted that.
    init?(stored bytes: Bytes) {
        guard let fields = try? ProtoFields(bytes), fields.all.allSatisfy({ $0.bytes == nil }), fields.flag(1), fields.has(2)
        else { return nil }
        self.init(id: fields.number(1), etcdSeconds: fields.signed(2))
        guard ttlMs > 0 else { return nil }
    }
}
