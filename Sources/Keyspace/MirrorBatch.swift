public import Base

/// What changed in an etcd, for a store that follows it (docs/decisions/moving.md): each of its revisions becomes one of the store's, under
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

    public init(after: UInt64, changes: [KeyChange] = [], leases: [Lease] = [], end: UInt64 = 0, begins: Bool = false) {
        self.after = after
        self.changes = changes
        self.leases = leases
        self.end = end
        self.begins = begins
    }

    /// The revision that the store has with it.
    public var last: UInt64 { max(changes.last?.revision ?? after, end) }
}

// `Entry.data`, version 1: varints `after`, `end`, 1 if it begins and else 0, the number of leases, an id and a time to live for each; then the changes: 1 and the
// record of a key as a snapshot has it, or 0, the revision, and the key that is gone.
extension MirrorBatch {
    public static let version: UInt64 = 1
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
        guard version == Self.version else { throw .unknownVersion(version) }
        var fields = FieldReader(bytes)
        self.init(after: try fields.number())
        end = try fields.number()
        begins = try fields.number() == 1
        let count = try fields.number()
        guard after < 1 << 62, end < Self.ceiling, count <= fields.remaining else { throw .tooLong(at: fields.offset) }
        for _ in 0..<count {
            let (id, ttlMs) = (try fields.number(), try fields.number())
            guard id != 0 else { throw .tooLong(at: fields.offset) }
            guard ttlMs == 0 || Lease.timesToLive.contains(ttlMs) else { throw .unknownTimeToLive(ttlMs) }
            leases.append(Lease(id: id, ttlMs: ttlMs))
        }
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
