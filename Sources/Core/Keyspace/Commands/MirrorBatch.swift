public import Base

/// What changed in an etcd, for a store that follows it (docs/internals/decisions/migration.md): each of its revisions becomes one of the
/// store's, under
/// the same number.
public struct MirrorBatch: Equatable, Sendable {
    /// The revision that the store must have. Else the entry changes nothing: it came twice, or too early.
    public var after: UInt64
    /// From the next revision on, with none left out. Nothing is said of what was before.
    public var changes: [KeyChange]
    /// Leases that have begun; one without a time to live has ended.
    public var leases: [Lease]
    /// Other than 0: the store follows no longer, and its revision is this one at least.
    public var end: UInt64
    /// Whatever its revision, the store takes no writes of clients from here on.
    public var begins: Bool
    /// Leases that must not expire, because their holders may still renew them in etcd. Applies at any revision.
    public var held: [UInt64] = []
    /// Held leases that may expire again. Applies at any revision, and after the switch-over too.
    public var released: [UInt64] = []
    /// Replaces the store's users and roles. Applies at any revision.
    public var users: AuthTable?
    /// With any of these the batch is exactly one revision. Invariant: positions do not fall.
    public var deletions: [Deletion] = []
    /// If not 0, the batch is one revision, which revokes this lease.
    public var revoked: UInt64 = 0

    /// Deletes a range of keys.
    public struct Deletion: Equatable, Sendable {
        /// How many of `changes` come before it.
        public var position: Int
        public var start: Bytes
        public var end: Bytes

        public init(position: Int, start: Bytes, end: Bytes) { (self.position, self.start, self.end) = (position, start, end) }

        public var keys: KeyRange { .span(from: start, before: end) }
    }

    /// Whether it is one revision that does not name each of its keys.
    public var isBulk: Bool { !deletions.isEmpty || revoked != 0 }

    public init(after: UInt64, changes: [KeyChange] = [], leases: [Lease] = [], end: UInt64 = 0, begins: Bool = false) {
        self.after = after
        self.changes = changes
        self.leases = leases
        self.end = end
        self.begins = begins
    }

    /// The revision that the store has with it.
    public var last: UInt64 { max(changes.last?.revision ?? after + (isBulk ? 1 : 0), end) }
}

// `Entry.data`, version 1: varints `after`, `end`, 1 if it begins and else 0, the number of leases, an id and a time to live for each; then the changes: 1 and the
// record of a key as a snapshot has it, or 0, the revision, and the key that is gone.
// Version 2 has more before the changes: lists of held leases, released leases and deletions; `revoked`; the users, or no bytes.
extension MirrorBatch {
    /// The lowest that can express this batch.
    public var version: UInt64 {
        let hasLongLease = leases.contains { $0.ttlMs > Lease.timesToLive.upperBound }
        return held.isEmpty && released.isEmpty && users == nil && !isBulk && !hasLongLease ? 1 : 2
    }
    /// Revisions and versions from elsewhere stay below this. They go on counting here, and a snapshot holds less than 2^62.
    public static let ceiling: UInt64 = 1 << 61

    private enum Code {
        static let delete: UInt8 = 0
        static let set: UInt8 = 1
    }

    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        let size = changes.reduce(40 + 20 * leases.count) { $0 + 80 + $1.size }
        var writer = ByteWriter(capacity: size, headroom: headroom)
        for number in [after, end, begins ? 1 : 0, UInt64(leases.count)] { writer.writeVarint(number) }
        for lease in leases {
            writer.writeVarint(lease.id)
            writer.writeVarint(lease.ttlMs)
        }
        if version >= 2 { encodeAdditions(into: &writer) }
        for change in changes {
            if let now = change.now {
                writer.write(Code.set)
                Record(now).encode(into: &writer, SnapshotFormat.version)
            } else {
                writer.write(Code.delete)
                writer.writeVarint(change.revision)
                writer.writeCounted(change.key)
            }
        }
        return writer.finish()
    }

    /// Reads a batch that can be applied; keys and values are slices of `bytes`. Any bytes at all are safe to pass.
    public init(decoding bytes: Bytes, version: UInt64) throws(Command.Failure) {
        guard (1...2).contains(version) else { throw .unknownVersion(version) }
        var fields = FieldReader(bytes)
        self.init(after: try fields.number())
        end = try fields.number()
        begins = try fields.number() == 1
        let count = try fields.number()
        guard after < 1 << 62, end < Self.ceiling, count <= fields.remaining else { throw .tooLong(at: fields.offset) }
        let timesToLive = version == 1 ? Lease.timesToLive : Lease.etcdTimesToLive
        for _ in 0..<count {
            let (id, ttlMs) = (try fields.number(), try fields.number())
            guard id != 0 else { throw .tooLong(at: fields.offset) }
            guard ttlMs == 0 || timesToLive.contains(ttlMs) else { throw .unknownTimeToLive(ttlMs) }
            leases.append(Lease(id: id, ttlMs: ttlMs))
        }
        if version >= 2 { try decodeAdditions(from: &fields) }
        var last = after
        while fields.remaining > 0 {
            let at = fields.offset
            let change = try Self.change(&fields)
            let follows = change.revision == last + 1 || change.revision == last && last > after
            guard follows, !change.key.isEmpty,
                change.now.map({ $0.created <= $0.modified && (1..<Self.ceiling).contains($0.version) }) ?? true
            else {
                throw .tooLong(at: at)
            }
            last = change.revision
            changes.append(change)
        }
        let positions = deletions.map(\.position) + [changes.count]
        guard zip(positions, positions.dropFirst()).allSatisfy({ $0 <= $1 }), !isBulk || last <= after + 1 && end == 0,
            revoked == 0 || changes.isEmpty && deletions.isEmpty
        else { throw .tooLong(at: fields.offset) }
    }

    private func encodeAdditions(into writer: inout ByteWriter) {
        for ids in [held, released] {
            writer.writeVarint(UInt64(ids.count))
            for id in ids { writer.writeVarint(id) }
        }
        writer.writeVarint(UInt64(deletions.count))
        for deletion in deletions {
            writer.writeVarint(UInt64(deletion.position))
            writer.writeCounted(deletion.start)
            writer.writeCounted(deletion.end)
        }
        writer.writeVarint(revoked)
        writer.writeCounted(users?.encode() ?? Bytes())
    }

    private mutating func decodeAdditions(from fields: inout FieldReader) throws(Command.Failure) {
        held = try fields.list { (fields) throws(Command.Failure) in try fields.number() }
        released = try fields.list { (fields) throws(Command.Failure) in try fields.number() }
        deletions = try fields.list { (fields) throws(Command.Failure) in
            try Deletion(position: Int(clamping: fields.number()), start: fields.counted(), end: fields.counted())
        }
        revoked = try fields.number()
        let table = try fields.counted()
        if !table.isEmpty { users = try AuthTable(decoding: table) }
    }

    private static func change(_ fields: inout FieldReader) throws(Command.Failure) -> KeyChange {
        switch try fields.byte() {
        case Code.set:
            let now = KeyEntry(try Record(from: &fields, SnapshotFormat.version))
            return KeyChange(key: now.key, revision: now.modified, now: now)
        case Code.delete:
            let revision = try fields.number()
            return KeyChange(key: try fields.counted(), revision: revision, now: nil)
        case let code: throw .unknownForm(code)
        }
    }
}

extension Record {
    init(_ entry: KeyEntry) {
        self.init(
            key: entry.key, value: entry.value, created: entry.created, modified: entry.modified, version: entry.version,
            lease: entry.lease)
    }
}
