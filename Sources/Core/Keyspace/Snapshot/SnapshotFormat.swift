import Base

/// What stands at the beginning of a snapshot (dissertation 5.1): which entries it stands for, and what a member must
/// know beside the keys.
public struct SnapshotHead: Sendable, Equatable {
    /// The last entry that is applied in it.
    public var index: Index
    public var term: Term
    /// The newest configuration at or before `index`, in its own encoding, and the index of its entry.
    public var configurationIndex: Index
    public var configuration: Bytes
    public var revision: UInt64
    /// The largest time of any entry up to `index`, in milliseconds since 1970.
    public var timeMs: UInt64
    public var keyCount: Int
    public var sessionCount: Int
    /// The cluster's, as of that entry.
    public var featureLevel: FeatureLevel
    var limits: SessionLimits
    /// See `SessionTable.firstID`; 0 below `FeatureLevel.leases`.
    var firstSessionID: UInt64 = 0
    /// What is known of the past; nil below `FeatureLevel.history`.
    var past: Past?
    /// The store follows an etcd.
    public internal(set) var isMirror = false
    /// Nil in a backup, and below `FeatureLevel.successions`.
    public internal(set) var succession: Succession?
    var settings = StoreSettings()
    var quotas = QuotaTable()

    struct Past: Sendable, Equatable {
        var compacted: UInt64
        var limits: HistoryLimits
        /// Of its first piece.
        var number: UInt64
        var knowsCompacted = false
    }

    init(_ contents: KeyspaceContents, term: Term, configurationIndex: Index, configuration: Bytes) {
        index = contents.appliedIndex
        self.term = term
        self.configurationIndex = configurationIndex
        self.configuration = configuration
        revision = contents.revision
        timeMs = contents.timeMs
        keyCount = contents.map.count
        sessionCount = contents.sessions.count
        featureLevel = contents.featureLevel
        limits = contents.sessions.limits
        firstSessionID = contents.sessions.firstID
        past = contents.history.past
        if featureLevel < .quotas { past.update { $0.knowsCompacted = false } }
        isMirror = contents.isMirror
        settings = contents.settings
        quotas = contents.quotas
    }

    func encode(into writer: inout ByteWriter) {
        for number in [
            index.rawValue, term.rawValue, configurationIndex.rawValue, revision, timeMs, UInt64(keyCount),
            UInt64(sessionCount), limits.sessions, limits.idleMs, limits.window, limits.answerBytes,
        ] { writer.writeVarint(number) }
        writer.writeCounted(configuration)
        if format > 1 { writer.writeVarint(featureLevel.rawValue) }
        guard let past else { return }
        for number in [past.compacted, past.limits.ageMs, past.limits.bytes, past.number, firstSessionID] { writer.writeVarint(number) }
        guard format > 4 else { return }
        writer.writeVarint(isMirror ? 1 : 0)
        if format > 5 {
            writer.writeCounted(settings.encode(headroom: 0))
            writer.writeVarint(past.knowsCompacted ? 1 : 0)
            writer.writeVarint(succession == nil ? 0 : 1)
        }
        if let succession { writer.writeCounted(succession.encode()) }
        if format > 6 { quotas.encode(into: &writer) }
    }

    /// Members of the version before read what is said as they say it; so a lower level has the format that it always had.
    var format: Int {
        if featureLevel >= .quotas { return quotas.isEmpty ? 6 : 7 }
        return succession != nil && past != nil ? 5 : isMirror ? 4 : past != nil ? 3 : featureLevel > .first ? 2 : 1
    }

    init(from fields: inout FieldReader, format: Int) throws(Command.Failure) {
        index = Index(try fields.number())
        term = Term(try fields.number())
        configurationIndex = Index(try fields.number())
        revision = try fields.number()
        timeMs = try fields.number()
        let counts = (try fields.number(), try fields.number())
        guard let keys = Int(exactly: counts.0), let sessions = Int(exactly: counts.1) else {
            throw .tooLong(at: fields.offset)
        }
        keyCount = keys
        sessionCount = sessions
        limits = SessionLimits()
        limits.sessions = try fields.number()
        limits.idleMs = try fields.number()
        limits.window = try fields.number()
        limits.answerBytes = try fields.number()
        configuration = try fields.counted().compacted()
        featureLevel = format > 1 ? FeatureLevel(rawValue: try fields.number()) : .first
        if format > 2 {
            past = Past(
                compacted: try fields.number(), limits: HistoryLimits(ageMs: try fields.number(), bytes: try fields.number()),
                number: try fields.number())
            firstSessionID = try fields.number()
            guard past!.compacted <= revision, past!.number < 1 << 40, firstSessionID < 1 << 53 else { throw .tooLong(at: fields.offset) }
        }
        isMirror = format > 4 ? try fields.number() != 0 : format == 4
        if format > 5 {
            settings = try StoreSettings(decoding: try fields.counted())
            let knowsCompacted = try fields.number() != 0
            past.update { $0.knowsCompacted = knowsCompacted }
        }
        if format > 5 ? try fields.number() != 0 : format == 5 {
            let bytes = try fields.counted()
            do { succession = try Succession(decoding: bytes) } catch { throw .malformed(error) }
        }
        if format > 6 { quotas = try QuotaTable(from: &fields) }
        // Revisions go on from here, and after a restore far behind it.
        guard configurationIndex <= index, index <= Index.last, revision < 1 << 62 else { throw .tooLong(at: fields.offset) }
    }
}

/// Why bytes are no snapshot. Offsets count from its first byte.
public enum SnapshotFault: Error, Sendable, Equatable, CustomStringConvertible {
    /// The chunk that begins at `at` is not what was written.
    case damaged(at: UInt64, String)
    /// It ends too early.
    case truncated(at: UInt64)
    /// Written by a later version of this program; undamaged.
    case newerFormat(Int, at: UInt64)

    public var description: String {
        switch self {
        case .damaged(let offset, let what): "the snapshot is damaged at byte \(offset): \(what)"
        case .truncated(let offset): "the snapshot ends too early, at byte \(offset)"
        case .newerFormat(let version, let offset):
            "the snapshot has the newer format \(version) at byte \(offset); this program reads \(SnapshotFormat.version)"
        }
    }
}

/// A snapshot is a row of chunks, each with a head of 16 bytes, little-endian:
///
/// | offset | bytes | |
/// | --- | --- | --- |
/// | 0 | 4 | `SWsk` |
/// | 4 | 2 | format: 1; 2 when the head ends with a feature level; 3 when there is a history; 4 when the store follows an etcd, too; 5 when the head ends with a flag for that, and a succession; 6 when it has the store's settings; 7 when it has quotas of prefixes |
/// | 6 | 1 | kind: 1 head, 2 sessions, 7 users, 6 leases, 3 keys, 5 history, 4 end |
/// | 7 | 1 | 1 when the chunk's only record goes on in the next chunk, else 0 |
/// | 8 | 4 | bytes of payload behind the head |
/// | 12 | 4 | CRC32C of the number that stands here in the chunk before (0 in the first), bytes 0 to 11, and the payload |
///
/// So a chunk vouches for all that stand before it: none can be altered, left out, doubled or moved. One head, then
/// sessions and leases in order of their ids, keys in byte order, changes in order, and one end, which counts sessions and keys. A snapshot of the same state has
/// the same bytes on every member.
public enum SnapshotFormat {
    public static let version = 7
    public static let chunkHeadBytes = 16
    /// The payload of the chunks that members write. A chunk is the unit of repair, so it is as small as a disk's block. Members compare
    /// their snapshots: another size needs another `Entry.snapshotMarkVersion`.
    public static let chunkBytes = 4080
    /// The largest payload of a chunk.
    public static let maxChunkBytes = 1 << 20

    static let magic: UInt32 = 0x6b73_5753

    enum ChunkKind: UInt8, Comparable {
        case head = 1
        case sessions = 2
        case keys = 3
        case end = 4
        case history = 5
        case leases = 6
        case auth = 7

        /// In the order in which they stand in a snapshot.
        static func < (a: ChunkKind, b: ChunkKind) -> Bool { a.place < b.place }
        private var place: Int {
            switch self {
            case .head: 0
            case .sessions: 1
            case .auth: 2
            case .leases: 3
            case .keys: 4
            case .history: 5
            case .end: 6
            }
        }
    }

    /// The kinds of records among the sessions.
    enum SessionRecord {
        static let session: UInt8 = 1
        /// An answer of the session before it.
        static let answer: UInt8 = 2
        /// Up to where the client of the session before it has given up.
        static let floor: UInt8 = 3
        /// The user who opened the session before it.
        static let owner: UInt8 = 4
    }

    enum AnswerCode {
        static let set: UInt8 = 1
        static let appended: UInt8 = 2
        static let encoded: UInt8 = 3
        static let forgotten: UInt8 = 4
    }

    /// `chunk` begins with its head; the number at 12 is left out.
    static func checksum(of chunk: UnsafeRawBufferPointer, after previous: UInt32) -> UInt32 {
        var crc = CRC32C()
        withUnsafeBytes(of: previous.littleEndian) { crc.add($0) }
        crc.add(UnsafeRawBufferPointer(rebasing: chunk[0..<12]))
        crc.add(UnsafeRawBufferPointer(rebasing: chunk[chunkHeadBytes...]))
        return crc.value
    }
}
