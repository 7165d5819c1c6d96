import Base
import Glibc
import Keyspace
import Server
import Wire

/// The store of an etcd as its file has it: what `etcdctl snapshot save` wrote, or `member/snap/db` of a member that does not run. It holds the
/// changes since etcd's last compaction, and before that what each key was last.
struct EtcdFile: ~Copyable {
    var keyspace = Keyspace()
    /// Whether a checksum vouches for all of it. A member's own file has none.
    private(set) var isVerified = false

    private static let pieceBytes = 1 << 20

    /// The store's file if `source` is an etcd's data directory; otherwise `source`.
    static func path(in source: String) -> String {
        let file = source + "/member/snap/db"
        return BackupFile.isFile(file) ? file : source
    }

    init(_ file: borrowing BoltFile) throws(Failure) {
        isVerified = try Self.verify(file)
        var compacted: UInt64 = 0
        try file.forEach(in: "meta") { name, value in
            // One that was begun may have taken some already.
            guard name == "scheduledCompactRev" || name == "finishedCompactRev", let revision = StoredRevision(value) else { return }
            compacted = max(compacted, revision.main)
        }
        var leases: [Lease] = []
        try file.forEach(in: "lease") { (_, value) throws(Failure) in
            guard let lease = Lease(stored: value) else { throw Failure("\(file.name) is damaged: a lease cannot be read", code: .damaged) }
            leases.append(lease)
        }
        var loader = MirrorLoader(
            compacted: compacted, leases: leases, users: try file.users(), quota: MemoryBudget.detected().quota, nowMs: wallMilliseconds())
        let (codec, bar) = (Wire.Codec(), ProgressBar())
        var (last, bytes) = (StoredRevision(main: 0, sub: 0, isDeletion: false), UInt64(0))
        defer { bar.clear() }
        try file.forEach(in: "key") { (name, value) throws(Failure) in
            // `etcdutl snapshot restore --bump-revision` leaves an empty record at the revision that it marks as compacted.
            if value.isEmpty, let marker = StoredRevision(name), marker.main <= compacted, marker.sub == 0, !marker.isDeletion { return }
            guard let revision = StoredRevision(name), revision > last, let change = revision.change(value, codec) else {
                throw Failure("\(file.name) is damaged: the data after revision \(last.main) cannot be read", code: .damaged)
            }
            last = revision
            loader.add(change)
            bytes += UInt64(value.count)
            bar.show(bytes, of: file.size, "revision \(BenchReport.grouped(last.main))")
        }
        keyspace = loader.finish()
    }

    /// What a client saved has a SHA-256 behind it, which makes its size odd.
    private static func verify(_ file: borrowing BoltFile) throws(Failure) -> Bool {
        guard BackupDecoder.mayHaveSum(file.size) else { return false }
        let (end, bar) = (file.size - UInt64(SHA256.size), ProgressBar())
        defer { bar.clear() }
        var (sum, offset) = (SHA256(), UInt64(0))
        while offset < end {
            let piece = try file.bytes(at: offset, count: Int(min(end - offset, UInt64(pieceBytes))))
            sum.add(piece)
            offset += UInt64(piece.count)
            bar.show(offset, of: end, "checking \(ProgressBar.size(offset))")
        }
        guard sum.finish() == (try file.bytes(at: end, count: SHA256.size)) else {
            throw Failure("\(file.name) is damaged: its checksum does not match", code: .damaged)
        }
        return true
    }
}

/// How etcd names what it stores: 8 bytes of revision, `_`, 8 bytes of place within it, all big-endian; and `t` for a deletion.
struct StoredRevision: Comparable {
    var main: UInt64
    var sub: UInt64
    var isDeletion: Bool

    init(main: UInt64, sub: UInt64, isDeletion: Bool) {
        (self.main, self.sub, self.isDeletion) = (main, sub, isDeletion)
    }

    init?(_ bytes: Bytes) {
        guard bytes.count == 17 || bytes.count == 18 && bytes[17] == UInt8(ascii: "t"), bytes[8] == UInt8(ascii: "_") else { return nil }
        let numbers = bytes.withUnsafeBytes { bytes in
            [0, 9].map { UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: $0, as: UInt64.self)) }
        }
        guard numbers[0] < MirrorBatch.ceiling else { return nil }
        self.init(main: numbers[0], sub: numbers[1], isDeletion: bytes.count == 18)
    }

    static func < (a: Self, b: Self) -> Bool { (a.main, a.sub) < (b.main, b.sub) }

    /// What stands under that name; nil when it is not what it should be.
    func change(_ value: Bytes, _ codec: Wire.Codec) -> KeyChange? {
        guard let entry = try? codec.decodeEtcdRecord(value), !entry.key.isEmpty else { return nil }
        if isDeletion { return KeyChange(key: entry.key, revision: main, now: nil) }
        guard entry.modified == main, entry.created <= main, entry.created > 0, entry.version > 0 else { return nil }
        return KeyChange(key: entry.key, revision: main, now: entry)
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
