import Base

/// A write from etcd's log that etcd has accepted.
public enum ReplayedWrite: Sendable {
    /// Nil keeps the key's value or lease.
    case put(Bytes, value: Bytes?, lease: UInt64?)
    case delete(KeyRange)
}

// Repeats etcd's log on a store that `MirrorLoader` made. No limit or quota applies, because etcd has already acknowledged these changes.
extension Keyspace {
    public func allEntries(in keys: KeyRange, satisfy holds: (KeyEntry) -> Bool) -> Bool {
        var all = true
        contents.map.forEach(from: keys.bounds.start) { record in
            guard keys.contains(record.key) else { return false }
            all = holds(KeyEntry(record))
            return all
        }
        return all
    }

    /// Makes one revision, unless no key changes.
    public mutating func replay(_ writes: [ReplayedWrite]) {
        var changes: [Change] = []
        let next = revision + 1
        for write in writes {
            switch write {
            case .put(let key, let value, let lease):
                let old = entry(for: key)
                let new = KeyEntry(
                    key: key.compacted(), value: value.map { .data($0) } ?? old?.value ?? .data(Bytes()), created: old?.created ?? next,
                    modified: next, version: (old?.version ?? 0) + 1, lease: lease ?? old?.lease ?? 0)
                changes.append(Change(key: new.key, previous: contents.map.update(new.key) { _ in Record(new) }, lease: new.lease))
            case .delete(let keys):
                var found: [Bytes] = []
                contents.map.forEach(in: keys) { found.append($0.key) }
                for key in found { changes.append(Change(key: key, previous: contents.map.remove(key))) }
            }
        }
        if !changes.isEmpty { contents.finish(changes) }
        endReplayedEntry()
    }

    public mutating func replay(grant lease: Lease) {
        if contents.leases.terms(of: lease.id) == nil { contents.leases.set(lease.id, LeaseTable.Terms(ttlMs: lease.ttlMs)) }
        endReplayedEntry()
    }

    public mutating func replay(revoke lease: UInt64) {
        contents.end([lease])
        endReplayedEntry()
    }

    public mutating func replay(compaction revision: UInt64) {
        _ = contents.compact(to: revision, isOnce: true)
        endReplayedEntry()
    }

    public mutating func replay(_ change: AuthChange) throws(AuthRefusal) { try contents.auth.apply(change, timeMs: contents.timeMs) }

    private mutating func endReplayedEntry() {
        contents.leases.beginEntry()
        contents.trimHistory()
        while hasWaste { sweep() }
    }

    /// Makes the store the start of a log at `index`, with its revision and history.
    public mutating func endReplay(at index: Index) {
        beginAnew(at: index, revision: nil)
        contents.isMirror = false
        guard contents.sessions.firstID == 0 else { return }
        // The store was loaded without a clock. Its session ids must still differ from those of the cluster that it was restored from.
        contents.sessions = SessionTable([], limits: contents.sessions.limits, level: featureLevel, firstID: (revision & 0xf_ffff) << 30)
    }
}
