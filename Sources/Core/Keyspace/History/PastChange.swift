import Base

/// What a key was before one of its changes, as it lies in a `HistoryChunk`. Key and value stand behind it; where they are large, a
/// reference to them (`HeldBytes`).
struct PastChange: BitwiseCopyable {
    struct Flags: OptionSet, BitwiseCopyable {
        let rawValue: UInt8
        /// The key existed before.
        static let existed = Flags(rawValue: 1)
        /// It held a list.
        static let isList = Flags(rawValue: 2)
        /// The key exists no more.
        static let deletes = Flags(rawValue: 4)
        /// What the key held is the beginning of what it holds now.
        static let extends = Flags(rawValue: 8)
        /// Key and value stand elsewhere.
        static let isHeld = Flags(rawValue: 16)
        /// The entry has made this key, of which no past is known, and changed nothing else. Only `head` is kept, and nothing points here:
        /// a million new keys would take 64 MB more.
        static let creates = Flags(rawValue: 32)
        /// Held although it is small. Snapshots record this, because positions in the history must be the same on every member.
        static let isShared = Flags(rawValue: 64)
        /// It holds the key and a `Delta` in place of the value.
        static let isDelta = Flags(rawValue: 128)
        static let inSnapshots: Flags = [.existed, .isList, .deletes, .extends, .isShared]
    }

    struct Head: BitwiseCopyable {
        /// The revision that made the change.
        let revision: UInt64
        let keyLength: UInt32
        var flags: Flags
        /// Counts the changes of the key, modulo 256.
        var depth: UInt8 = 0
        /// The previous creation or deletion in the chunk. The head must stay within 16 bytes: its size decides how long history is kept.
        var earlierTurnover: Turnover.Link = 0
    }

    var head: Head
    /// Positions of other changes of the key; 0: there is none. The next one is set when it is made, all else stays as it was written.
    var next: UInt64 = 0
    var previous: UInt64 = 0
    /// The last earlier change whose depth is a multiple of 16; from such a change, the last one of depth 0.
    var anchor: UInt64 = 0
    /// The revision since which the key had been as it was; 0: it had never existed.
    var since: UInt64 = 0
    var created: UInt64 = 0
    var version: UInt64 = 0
    var lease: UInt64 = 0
    var valueLength: UInt32 = 0
    /// Of a list.
    var items: UInt32 = 0

    init(of keyLength: Int, by revision: UInt64, _ flags: Flags) {
        head = Head(revision: revision, keyLength: UInt32(keyLength), flags: flags)
    }

    init(_ head: Head) { self.head = head }

    var revision: UInt64 { head.revision }
    var keyLength: UInt32 { head.keyLength }
    var flags: Flags {
        get { head.flags }
        set { head.flags = newValue }
    }

    /// A key and a value that are longer together are not copied into the history.
    static let mostCopied = 512
    /// No change takes more room in a chunk.
    static let mostBytes = MemoryLayout<PastChange>.stride + mostCopied

    var bodyLength: Int { Int(keyLength) + Int(valueLength) }
    /// Where key and value stand, from the beginning of the change.
    var bodyOffset: Int { flags.contains(.creates) ? MemoryLayout<Head>.stride : MemoryLayout<PastChange>.stride }

    /// What it takes in a chunk; the next one stands at a multiple of 8.
    var size: Int { (bodyOffset + (flags.contains(.isHeld) ? MemoryLayout<HeldBytes>.size : bodyLength) + 7) & ~7 }

    /// Says what the key was.
    mutating func describe(_ before: History.Before) {
        let holding = before.holding
        flags.insert(.existed)
        since = holding.pointee.modified
        previous = before.lineage.last
        created = before.lineage.created
        version = before.lineage.version
        lease = before.lineage.lease
        valueLength = UInt32(holding.pointee.valueSize)
        guard holding.pointee.kind == .list else { return }
        flags.insert(.isList)
        items = UInt32(holding.pointee.length)
    }

    /// What the key was, from key and value; nil when it did not exist.
    func record(_ cell: Bytes) -> Record? {
        guard flags.contains(.existed) else { return nil }
        return Record(
            Holding(cell: cell, keyLength: Int(keyLength), items: flags.contains(.isList) ? Int(items) : nil, modified: since),
            Lineage(created: created, version: version, last: previous, lease: lease))
    }
}

// In a snapshot.
extension PastChange {
    /// Up to the key.
    func encode(flags recorded: Flags, into writer: inout ByteWriter) {
        writer.write(flags.intersection(recorded).rawValue)
        for number in [revision, revision - since, UInt64(keyLength)] { writer.writeVarint(number) }
        guard flags.contains(.existed) else { return }
        for number in [since - created, version, lease, UInt64(valueLength), UInt64(items)] { writer.writeVarint(number) }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let at = fields.offset
        let flags = Flags(rawValue: try fields.byte())
        let (revision, age, keyLength) = (try fields.number(), try fields.number(), try fields.number())
        guard age <= revision, 1...UInt64(Value.sizeCeiling) ~= keyLength, flags.isSubset(of: .inSnapshots) else { throw .tooLong(at: at) }
        self.init(of: Int(keyLength), by: revision, flags)
        since = revision - age
        guard flags.contains(.existed) else { return }
        let (lifetime, version) = (try fields.number(), try fields.number())
        lease = try fields.number()
        let (length, items) = (try fields.number(), try fields.number())
        guard lifetime <= since, version > 0, length <= Value.sizeCeiling, items <= length else { throw .tooLong(at: at) }
        created = since - lifetime
        self.version = version
        valueLength = UInt32(length)
        self.items = UInt32(items)
    }
}
