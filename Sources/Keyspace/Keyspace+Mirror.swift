import Base

extension KeyspaceContents {
    /// What a lease lives for that etcd did not tell of, as it had ended there: its keys are about to go.
    private static let unknownLeaseMs: UInt64 = 60_000

    mutating func apply(_ batch: MirrorBatch) -> Outcome {
        if batch.begins { isMirror = true }
        guard isMirror, batch.after == revision else { return Outcome(revision: revision, result: .none) }
        for lease in batch.leases { take(lease) }
        var rest = batch.changes[...]
        while let first = rest.first {
            let end = rest.firstIndex { $0.revision != first.revision } ?? rest.endIndex
            follow(rest[..<end])
            rest = rest[end...]
        }
        work += 20 * (batch.changes.count + batch.leases.count)
        if batch.end > 0 {
            isMirror = false
            if batch.end > revision { jump(to: batch.end) }
        }
        return Outcome(revision: revision, result: .none)
    }

    /// The answer to a command of a client: what an earlier attempt of the same request was told, and else that it is not done here.
    func refuse(_ entry: Entry) -> Outcome {
        guard entry.sessionID != 0 else { return failure(.mirrors) }
        return switch sessions.finding(for: entry.sequence, in: entry.sessionID) {
        case .answered(let first): first
        case .failed(let reason): failure(reason)
        case .new: failure(.mirrors)
        }
    }

    /// All that was before is compacted.
    mutating func jump(to revision: UInt64) {
        self.revision = max(revision, self.revision + 1_000_000_000)
        history.compact(to: self.revision)
    }

    private mutating func take(_ lease: Lease) {
        if lease.ttlMs == 0 {
            // Those of its keys that are left go with changes that are still to come.
            if leases.keys(of: lease.id, most: 1).isEmpty { leases.remove(lease.id) }
        } else if leases.terms(of: lease.id) == nil || featureLevel >= .boundedLookups {
            leases.set(lease.id, LeaseTable.Terms(ttlMs: lease.ttlMs))
        }
    }

    /// All changes of the next revision.
    fileprivate mutating func follow(_ changes: ArraySlice<KeyChange>) { finish(changes.compactMap { put($0) }) }

    /// The key as it is told, numbers included; nil when nothing was to be done.
    private mutating func put(_ change: KeyChange) -> Change? {
        guard let now = change.now else { return map.remove(change.key).map { Change(key: change.key, previous: $0) } }
        if now.lease != 0, leases.terms(of: now.lease) == nil {
            leases.set(now.lease, LeaseTable.Terms(ttlMs: Self.unknownLeaseMs))
        }
        bytesWritten += now.key.count + now.value.size + Self.nodeBytes
        let previous = map.update(change.key) { _ in Record(now) }
        return Change(key: change.key, previous: previous, lease: now.lease)
    }

    /// What was before the past begins.
    fileprivate mutating func load(_ change: KeyChange) {
        if let change = put(change) { moveToLeases([change]) }
    }
}

/// Makes a keyspace of what an etcd has stored: leases, and the changes that it still knows, in order. It holds the present, and as much of
/// the past as `HistoryLimits` let it.
public struct MirrorLoader: ~Copyable {
    private var keyspace = Keyspace()
    /// Of a revision that may go on.
    private var open: [KeyChange] = []
    private let nowMs: UInt64

    /// Up to `compacted` etcd knows of each key only what it was last.
    public init(compacted: UInt64, leases: [Lease], nowMs: UInt64) {
        self.nowMs = nowMs
        // Old enough for what is too much to go at once.
        keyspace.contents.timeMs = max(nowMs, 2_000) - 2_000
        keyspace.contents.featureLevel = .newest
        keyspace.contents.sessions.raise(to: .newest, timeMs: nowMs)
        keyspace.contents.revision = max(compacted, 1)
        keyspace.contents.history.raise(to: .newest, at: keyspace.revision)
        for lease in leases { keyspace.contents.leases.set(lease.id, LeaseTable.Terms(ttlMs: lease.ttlMs)) }
    }

    /// Their revisions never fall.
    public mutating func add(_ change: KeyChange) {
        guard change.revision > keyspace.revision else { return keyspace.contents.load(change) }
        if let first = open.first, first.revision != change.revision { close() }
        open.append(change)
    }

    private mutating func close() {
        guard let revision = open.first?.revision else { return }
        if revision != keyspace.revision + 1 {
            // A cluster that was restored from a snapshot may have left some out.
            keyspace.contents.revision = revision - 1
            keyspace.contents.history.compact(to: revision - 1)
        }
        keyspace.contents.follow(open[...])
        open.removeAll(keepingCapacity: true)
        keyspace.contents.history.age(to: nowMs)
        while keyspace.hasWaste { keyspace.sweep() }
    }

    /// The end of the loader.
    public mutating func finish() -> Keyspace {
        close()
        keyspace.contents.timeMs = nowMs
        keyspace.contents.leases.beginEntry()
        var whole = Keyspace()
        swap(&whole, &keyspace)
        return whole
    }
}
