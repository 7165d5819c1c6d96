import Base

/// Time that a client is given: keys that are attached to a lease go when nobody has kept it alive for its time to live. State
/// machine and log know no deadlines: the leader watches the time, and ends a lease with an entry (docs/internals/decisions/clients.md).
public struct Lease: Hashable, Sendable {
    /// Never 0.
    public var id: UInt64
    /// For how long it lives after it was last kept alive, in milliseconds; 0: there is no such lease (any more).
    public var ttlMs: UInt64
    /// What is left of it, when somebody asked a leader.
    public var leftMs: UInt64

    public init(id: UInt64, ttlMs: UInt64 = 0, leftMs: UInt64 = 0) {
        self.id = id
        self.ttlMs = ttlMs
        self.leftMs = leftMs
    }

    /// A second to a year.
    public static let timesToLive: ClosedRange<UInt64> = 1_000...365 * 86_400_000
    /// What etcd's clients may ask for, from `FeatureLevel.quotas` on: up to etcd's `MaxLeaseTTL`.
    public static let etcdTimesToLive: ClosedRange<UInt64> = 1_000...9_000_000_000_000
}

/// To which lease a key is attached.
public enum KeyLease: Hashable, Sendable {
    /// One that was granted.
    case granted(id: UInt64)
    /// One of the key's own, which begins with this write and ends with the key.
    case own(ttlMs: UInt64)
    /// As `own`, with an ID that the client has chosen. The write fails if that lease exists.
    case named(id: UInt64, ttlMs: UInt64)
    /// An existing key keeps its lease, or its lack of one. A missing key gets `ifMissing`, which is `granted` or `own`.
    indirect case kept(ifMissing: KeyLease?)

    /// The existing lease to which the write may attach its key.
    public var grantedID: UInt64? {
        switch self {
        case .granted(let id): id
        case .own, .named: nil
        case .kept(let ifMissing): ifMissing?.grantedID
        }
    }

    /// The time to live of a lease that the write may create.
    public var newTTLMs: UInt64? {
        switch self {
        case .granted: nil
        case .own(let ttlMs), .named(_, let ttlMs): ttlMs
        case .kept(let ifMissing): ifMissing?.newTTLMs
        }
    }

    public var isKept: Bool { if case .kept = self { true } else { false } }
}

/// What an entry of kind `lease` does.
public enum LeaseChange: Hashable, Sendable {
    /// With `id` 0 it gets one that is free.
    case grant(id: UInt64, ttlMs: UInt64)
    case revoke(id: UInt64)
    /// Their time is over. Only a leader proposes it.
    case end([UInt64])

    /// The most leases that one entry ends: some 5 ms of each member's time.
    public static let mostEnded = 250
    /// The most keys that go with one entry. A lease that has more ends in several, the first of which makes it unusable.
    /// Applies below `FeatureLevel.quotas` only.
    public static let mostKeys = 250

    var ended: [UInt64] {
        switch self {
        case .grant: []
        case .revoke(let id): [id]
        case .end(let ids): ids
        }
    }
}

// `Entry.data`, version 1: a byte of kind, then varints.
extension LeaseChange {
    private enum Code {
        static let grant: UInt8 = 1
        static let revoke: UInt8 = 2
        static let end: UInt8 = 3
    }

    public static let version: UInt64 = 1

    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: 32, headroom: headroom)
        switch self {
        case .grant(let id, let ttlMs):
            writer.write(Code.grant)
            writer.writeVarint(id)
            writer.writeVarint(ttlMs)
        case .revoke(let id):
            writer.write(Code.revoke)
            writer.writeVarint(id)
        case .end(let ids):
            writer.write(Code.end)
            writer.writeVarint(UInt64(ids.count))
            for id in ids { writer.writeVarint(id) }
        }
        return writer.finish()
    }

    /// Any bytes at all are safe to pass.
    public init(decoding bytes: Bytes, version: UInt64) throws(Command.Failure) {
        guard version == Self.version else { throw .unknownVersion(version) }
        var fields = FieldReader(bytes, mostElements: Self.mostEnded)
        switch try fields.byte() {
        case Code.grant:
            self = .grant(id: try fields.number(), ttlMs: try fields.timeToLive(in: Lease.etcdTimesToLive))
        case Code.revoke:
            self = .revoke(id: try fields.number())
        case Code.end:
            self = .end(try fields.list { (fields) throws(Command.Failure) in try fields.number() })
        case let code: throw .unknownForm(code)
        }
        guard fields.remaining == 0 else { throw .tooLong(at: fields.offset) }
    }
}

extension FieldReader {
    mutating func timeToLive(in range: ClosedRange<UInt64> = Lease.timesToLive) throws(Command.Failure) -> UInt64 {
        let ttlMs = try number()
        guard range.contains(ttlMs) else { throw .unknownTimeToLive(ttlMs) }
        return ttlMs
    }
}
