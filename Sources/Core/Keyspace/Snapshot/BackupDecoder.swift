import Base

/// Reads a backup from pieces of any size. What it holds beside the keyspace is at most one chunk and one record; one that
/// only checks builds no keyspace. After a fault it is good for nothing more.
public struct BackupDecoder: ~Copyable {
    /// Known once its bytes are in.
    public private(set) var head: BackupHead?
    /// Of the head and the content, when all is in and whole.
    public private(set) var checksum: UInt32 = 0
    /// How many bytes were taken in.
    public private(set) var byteCount: UInt64 = 0

    /// What the content says of itself, once its first chunk is in.
    public var contentHead: SnapshotHead? { content.head }
    /// How many keys were taken in.
    public var keyCount: Int { content.keyCount }

    private var content: SnapshotDecoder
    private var running = CRC32C()
    /// To be set for a file that an etcd client may have saved (`mayHaveSum`), which has a SHA-256 behind the backup.
    public var sum: SHA256?
    /// The last bytes that came: the end may be among them, or they are less than a head.
    private var held = Bytes()
    /// What `finishChecking` found.
    private var checked: SnapshotHead?

    public init() { content = SnapshotDecoder() }

    /// One that only checks: `finishChecking` ends it, not `finish`.
    public init(checking: Void) { content = SnapshotDecoder(checking: ()) }

    /// Whether a file of this size can have a SHA-256 at its end, as etcd's clients want it.
    public static func mayHaveSum(_ size: UInt64) -> Bool { size % UInt64(BackupFormat.sectorBytes) == SHA256.size }

    /// Takes in the next bytes.
    public mutating func feed(_ bytes: Bytes) throws(BackupFault) {
        byteCount += UInt64(bytes.count)
        var rest = held.isEmpty ? bytes : held.appending(bytes)
        if head == nil {
            guard rest.count >= BackupFormat.headBytes else {
                held = rest.compacted()
                return
            }
            let first = rest[0..<BackupFormat.headBytes]
            head = try BackupHead(decoding: first)
            running.add(first)
            sum?.add(first)
            rest = rest[BackupFormat.headBytes..<rest.count]
        }
        let end = max(0, rest.count - BackupFormat.mostHeld)
        held = rest[end..<rest.count].compacted()
        guard end > 0 else { return }
        running.add(rest[0..<end])
        sum?.add(rest[0..<end])
        do { try content.feed(rest[0..<end]) } catch { throw BackupFault(error) }
    }

    /// The keyspace, when all of the backup is in: the end of the decoder.
    public mutating func finish() throws(BackupFault) -> Keyspace {
        try finishChecking()
        do { return try content.finish() } catch { throw BackupFault(error) }
    }

    /// What the content says of itself, when all of the backup is in and whole.
    @discardableResult
    public mutating func finishChecking() throws(BackupFault) -> SnapshotHead {
        if let checked { return checked }
        guard let head else { throw .truncated(at: byteCount) }
        let trailer = trailerBytes
        let place = held.count - trailer - BackupFormat.endBytes
        guard place >= 0 else { throw .truncated(at: byteCount) }
        let (last, end) = (held[0..<place], held[place..<place + BackupFormat.endBytes])
        running.add(last)
        do { try content.feed(last) } catch { throw BackupFault(error) }
        let found = try finish(head, end, at: byteCount - UInt64(trailer + BackupFormat.endBytes))
        checked = found
        return found
    }

    /// Bytes behind the end: zeros and the sum, as etcd's clients have saved it; else none.
    private var trailerBytes: Int {
        let last = held.count - SHA256.size
        guard var sum, last >= 0, Self.mayHaveSum(byteCount) else { return 0 }
        sum.add(held[0..<last])
        guard sum.finish() == held[last..<held.count] else { return 0 }
        let zeros = (0..<BackupFormat.sectorBytes).first { zeros in
            let place = last - zeros - BackupFormat.endBytes
            return place >= 0
                && held.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: place, as: UInt32.self) } == BackupFormat.endMagic.littleEndian
        }
        return zeros.map { $0 + SHA256.size } ?? 0
    }

    private mutating func finish(_ head: BackupHead, _ end: Bytes, at place: UInt64) throws(BackupFault) -> SnapshotHead {
        let contentHead: SnapshotHead
        do {
            contentHead = try content.finishChecking()
        } catch {
            // The bytes that were held back belong to what is missing.
            if case .truncated = error { throw .truncated(at: byteCount) }
            throw BackupFault(error)
        }
        try BackupFormat.open(end, BackupFormat.endMagic, at: place, "a backup file trailer")
        let (length, sum) = end.withUnsafeBytes {
            (
                UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: 8, as: UInt64.self)),
                UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: 16, as: UInt32.self))
            )
        }
        guard length == content.byteCount else { throw .damaged(at: place, "the trailer does not match the content") }
        guard sum == running.value else { throw .damaged(at: place, "the file checksum does not match") }
        guard contentHead.index == head.index else {
            throw .damaged(at: 0, "the header names entry \(head.index), but the content is at entry \(contentHead.index)")
        }
        checksum = sum
        return contentHead
    }
}

extension Keyspace {
    /// The log's time as of the last entry applied, in milliseconds since 1970.
    public var logTimeMs: UInt64 { contents.timeMs }

    /// Makes a restored keyspace the start of a new log at `index`, without sessions or tokens (docs/internals/decisions/migration.md).
    /// It continues at `revision`, with all history compacted. With nil it follows an etcd, and keeps its revision and history.
    /// With `keepsLevel`, members of the old cluster's release can still join.
    public mutating func beginAnew(at index: Index, revision: UInt64?, keepsLevel: Bool = false) {
        contents.appliedIndex = index
        // A new cluster starts at the newest level, and its leader derives the settings from its own members.
        if !keepsLevel { contents.raise(to: .newest) }
        contents.settings = StoreSettings()
        contents.isMirror = revision == nil
        if let revision { contents.jump(to: revision) }
        // Nothing would release the leases that a backup taken during a move holds.
        var held: [UInt64] = []
        contents.leases.forEach(after: 0) { id, terms in
            if terms.isHeld { held.append(id) }
            return true
        }
        contents.setHeld(false, held)
        contents.endSessions()
    }
}

extension KeyspaceContents {
    /// Tokens go too, because some may have been ended since the backup.
    mutating func endSessions() {
        auth.tokens = TokenTable()
        sessions = SessionTable([], limits: sessions.limits, level: featureLevel, firstID: sessions.firstID)
    }
}
