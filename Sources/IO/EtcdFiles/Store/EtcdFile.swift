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

    public struct Progress {
        public var bytes: UInt64
        public var total: UInt64
        /// Nil while the checksum is being verified.
        public var revision: UInt64?
    }

    private static let pieceBytes = 1 << 20

    /// The store's file if `source` is an etcd's data directory; otherwise `source`.
    public static func path(in source: String) -> String {
        let file = source + "/member/snap/db"
        var status = stat()
        return stat(file, &status) == 0 && status.st_mode & S_IFMT == S_IFREG ? file : source
    }

    /// History beyond `quota` bytes is dropped (0: no quota).
    public init(_ file: borrowing BoltFile, quota: Int, nowMs: UInt64, progress: (Progress) -> Void = { _ in }) throws(EtcdFileError) {
        isVerified = try Self.verify(file, progress)
        var compacted: UInt64 = 0
        try file.forEach(in: "meta") { name, value in
            // One that was begun may have taken some already.
            guard name == "scheduledCompactRev" || name == "finishedCompactRev", let revision = StoredRevision(value) else { return }
            compacted = max(compacted, revision.main)
        }
        var leases: [Lease] = []
        try file.forEach(in: "lease") { (_, value) throws(EtcdFileError) in
            guard let lease = Lease(stored: value) else {
                throw EtcdFileError("\(file.name) is damaged: a lease cannot be read", code: .damaged)
            }
            leases.append(lease)
        }
        var loader = MirrorLoader(compacted: compacted, leases: leases, users: try file.users(), quota: quota, nowMs: nowMs)
        let codec = Wire.Codec()
        var (last, bytes) = (StoredRevision(main: 0, sub: 0, isDeletion: false), UInt64(0))
        try file.forEach(in: "key") { (name, value) throws(EtcdFileError) in
            // `etcdutl snapshot restore --bump-revision` leaves an empty record at the revision that it marks as compacted.
            if value.isEmpty, let marker = StoredRevision(name), marker.main <= compacted, marker.sub == 0, !marker.isDeletion { return }
            guard let revision = StoredRevision(name), revision > last, let change = revision.change(value, codec) else {
                throw EtcdFileError("\(file.name) is damaged: the data after revision \(last.main) cannot be read", code: .damaged)
            }
            last = revision
            loader.add(change)
            bytes += UInt64(value.count)
            progress(Progress(bytes: bytes, total: file.size, revision: last.main))
        }
        keyspace = loader.finish()
    }

    /// What a client saved has a SHA-256 behind it, which makes its size odd.
    public static func verify(_ file: borrowing BoltFile, _ progress: (Progress) -> Void) throws(EtcdFileError) -> Bool {
        guard BackupDecoder.mayHaveSum(file.size) else { return false }
        let end = file.size - UInt64(SHA256.size)
        var (sum, offset) = (SHA256(), UInt64(0))
        while offset < end {
            let piece = try file.bytes(at: offset, count: Int(min(end - offset, UInt64(pieceBytes))))
            sum.add(piece)
            offset += UInt64(piece.count)
            progress(Progress(bytes: offset, total: end))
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
        var reader = ByteReader(bytes)
        var numbers: [UInt64: UInt64] = [:]
        while !reader.isAtEnd {
            guard let tag = try? reader.readVarint(), tag & 7 == 0, let number = try? reader.readVarint() else { return nil }
            numbers[tag >> 3] = number
        }
        guard let id = numbers[1], id != 0, let seconds = numbers[2] else { return nil }
        self.init(id: id, etcdSeconds: Int64(bitPattern: seconds))
        guard ttlMs > 0 else { return nil }
    }
}
