import Base

/// The parts of a frozen keyspace that go into an etcd snapshot. Each sequence can be read repeatedly, and copies no values.
public struct KeyspaceExport {
    public let revision: UInt64
    /// Without tokens.
    public let auth: AuthTable
    private let map: OrderedMap
    private let order: RevisionOrder
    private let leaseTable: LeaseTable
    /// The pieces of the history that hold the last revision.
    private let pieces: [History.Piece]

    /// O(leaves). `batchSize`: how many keys are sorted at a time.
    public init(_ frozen: FrozenKeyspace, batchSize: Int = 1 << 18) {
        let contents = frozen.contents
        (revision, map, leaseTable) = (contents.revision, contents.map, contents.leases)
        auth = AuthTable(isOn: contents.auth.isOn, revision: contents.auth.revision, users: contents.auth.users, roles: contents.auth.roles)
        order = RevisionOrder(map, batchSize: batchSize)
        pieces = contents.history.pieces[contents.history.first...].filter { $0.revision == contents.revision }
    }

    /// Ordered by the revision that last changed them, then by key.
    public var entries: some Sequence<KeyEntry> { order }

    public var lists: some Sequence<KeyEntry> {
        order.leaves.lazy.flatMap { leaf in leaf.records.filter { $0.kind == .list }.map { KeyEntry($0) } }
    }

    /// The keys that the last revision deleted, if the history still has them.
    public var deletedKeys: some Sequence<Bytes> { pieces.lazy.flatMap { deletedKeys(in: $0) } }

    /// Ordered by id.
    public var leases: some Sequence<StoredLease> {
        sequence(state: UInt64(0)) { [leaseTable] last -> StoredLease? in
            var found: StoredLease?
            leaseTable.forEach(after: last) { id, terms in
                found = StoredLease(id: id, ttlMs: terms.ttlMs, isOwn: terms.isOwn, isOver: terms.isOver)
                return false
            }
            last = found?.id ?? last
            return found
        }
    }

    private func deletedKeys(in piece: History.Piece) -> [Bytes] {
        var (keys, offset) = ([Bytes](), 0)
        while offset < piece.end {
            let change = piece.chunk.change(at: offset)
            if change.revision == revision, change.flags.contains(.deletes), change.flags.contains(.existed) {
                let key = piece.chunk.withKey(of: change, at: offset) { Bytes(copying: $0) }
                if map.record(for: key) == nil { keys.append(key) }
            }
            offset += change.size
        }
        return keys
    }
}

/// All that a restore keeps of a lease.
public struct StoredLease: Equatable, Sendable {
    public var id: UInt64
    public var ttlMs: UInt64
    /// A per-key TTL: the lease ends with its key.
    public var isOwn: Bool
    /// The lease has ended, and some of its keys are not deleted yet.
    public var isOver: Bool

    public init(id: UInt64, ttlMs: UInt64, isOwn: Bool, isOver: Bool) {
        (self.id, self.ttlMs, self.isOwn, self.isOver) = (id, ttlMs, isOwn, isOver)
    }
}

// Puts back what etcd's schema cannot express, after a `MirrorLoader` has loaded the rest. None of this makes a revision.
extension Keyspace {
    public mutating func restore(_ list: ItemList, at key: Bytes) {
        guard let old = contents.map.record(for: key) else { return }
        contents.history.detach(from: old)
        contents.map.update(key) { _ in Record(Holding(key: key, value: .list(list), modified: old.modified), old.lineage) }
    }

    public mutating func restore(_ lease: StoredLease) {
        contents.leases.set(lease.id, LeaseTable.Terms(ttlMs: lease.ttlMs, isOwn: lease.isOwn, isOver: lease.isOver))
        contents.leases.beginEntry()
    }

    /// Removes the leases that the loader made up for keys whose lease was missing. The keys stay.
    public mutating func removeLeases(notIn known: Set<UInt64>) {
        let before = contents.leases
        before.forEach(after: 0) { id, _ in
            if !known.contains(id) { contents.leases.remove(id) }
            return true
        }
        contents.leases.beginEntry()
    }

    public mutating func restore(_ auth: AuthTable) { contents.auth = auth }

    public mutating func restoreLimits(from head: SnapshotHead) {
        contents.quotas = head.quotas
        guard let past = head.past else { return }
        var history = History(past, head.featureLevel)
        history.raise(to: .newest, at: revision)
        contents.history.setLimits(history.limits)
        if history.limits.bytes == 0 { contents.history.compact(to: revision) }
    }
}
