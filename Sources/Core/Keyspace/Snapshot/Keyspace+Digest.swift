import Base

// For those who compare members entry by entry: the simulator. A server never asks for it.
extension Keyspace {
    /// Begins to keep the digest of everything that is there in `digested`: key by key, with all that is known of it.
    /// Two keyspaces that hold the same have the same digest, however each came to it; two that differ have not, but for
    /// a chance of 1 in 2^64. O(keys), and then O(what an entry changes).
    package mutating func startDigest() { digested = digestOfEverything() }

    /// The digest, made anew.
    package borrowing func digestOfEverything() -> UInt64 {
        var digest: UInt64 = 0
        contents.map.forEach(after: nil) { record in
            digest ^= record.digest
            return true
        }
        contents.leases.forEach(after: 0) { id, terms in
            digest ^= terms.digest(id)
            return true
        }
        return digest
    }

    /// The earliest revision that can be read; nil when no past is kept.
    package var earliestRevision: UInt64? { contents.history.isOn ? contents.history.compacted : nil }

    /// The digest of what was there when `revision`, which is not compacted, was new.
    package borrowing func digestOfEverything(at revision: UInt64) -> UInt64 { frozen().digest(at: revision) }

    package var historyLimits: HistoryLimits { contents.history.limits }

    /// How much of the past is kept once that begins. The log does not say it: all members must be given the same.
    package mutating func beginHistory(within limits: HistoryLimits) {
        if !contents.history.isOn { contents.history.setLimits(limits) }
    }

    /// Lets go of what is too old at that time: what only the log's time may do.
    package mutating func ageHistory(to timeMs: UInt64) { contents.history.age(to: timeMs) }

    mutating func applyDigested(_ entry: Entry, wantsResult: Bool) throws(Unapplicable) -> Outcome {
        digestedChanges.removeAll(keepingCapacity: true)
        // A key that is written twice counts once.
        for key in keysWritten(by: entry) where !digestedChanges.contains(where: { $0.key == key }) {
            let record = contents.map.record(for: key)
            digestedChanges.append(DigestedChange(key: key, before: record?.digest ?? 0, leaseBefore: record?.lease ?? 0))
        }
        var changed = contents.leases.digest
        let outcome = try applyNext(entry, wantsResult: wantsResult)
        changed ^= contents.leases.digest
        // Only the result tells which keys a queue has gained.
        let mayEditQueue = entry.kind == .command && entry.version >= Command.namingVersion
        for key in mayEditQueue ? keysWritten(by: entry) : [] where !digestedChanges.contains(where: { $0.key == key }) {
            digestedChanges.append(DigestedChange(key: key, before: 0, leaseBefore: 0))
        }
        for place in digestedChanges.indices {
            let record = contents.map.record(for: digestedChanges[place].key)
            (digestedChanges[place].now, digestedChanges[place].lease) = (record?.digest ?? 0, record?.lease ?? 0)
            digestedChanges[place].size = KeySize(record)
            changed ^= digestedChanges[place].before ^ digestedChanges[place].now
        }
        digested? ^= changed
        return outcome
    }

    /// None when the entry cannot be read: then it changes nothing that is digested.
    private func keysWritten(by entry: Entry) -> [Bytes] {
        do throws(Command.Failure) {
            switch entry.kind {
            case .command:
                let command = try Command(decoding: entry.data, version: entry.version)
                var keys = command.keysWritten
                for range in command.asOperation.ranges(.deletes) + command.asOperation.ranges(.editsQueue) {
                    contents.map.forEach(in: range) { keys.append($0.key) }
                }
                return keys
            case .lease:
                return try LeaseChange(decoding: entry.data, version: entry.version).ended.flatMap {
                    contents.leases.keys(of: $0, most: .max)
                }
            default: return []
            }
        } catch {
            return []
        }
    }
}

extension FrozenKeyspace {
    /// The digest of all keys as they were at a revision that is not compacted: the same in every member. O(keys).
    public func digest(at revision: UInt64) -> UInt64 {
        var digest: UInt64 = 0
        contents.forEach(after: nil, at: revision, deletedAfter: revision) { now in
            guard let found = contents.pastRecord(at: revision, now) else { return true }
            rebuilds.charge(found.deferred?.cost ?? 0)
            digest ^= found.rebuilt().digest
            return true
        }
        return digest
    }
}

/// What an entry has done to a key. The digests are of all that is known of it; 0: there was none, or is none.
package struct DigestedChange: Sendable {
    package var key: Bytes
    package var before: UInt64
    package var leaseBefore: UInt64
    package var now: UInt64
    package var lease: UInt64
    /// Of the key and its value now.
    package var size = KeySize()

    package init(key: Bytes, before: UInt64, leaseBefore: UInt64, now: UInt64 = 0, lease: UInt64 = 0) {
        (self.key, self.before, self.leaseBefore, self.now, self.lease) = (key, before, leaseBefore, now, lease)
    }
}

extension KeyEntry {
    /// As in `DigestedChange`.
    package var digest: UInt64 {
        Record(key: key, value: value, created: created, modified: modified, version: version, lease: lease).digest
    }
}

extension Record {
    fileprivate var digest: UInt64 {
        var digest: UInt64 = 0
        digest.fold(created)
        digest.fold(modified)
        digest.fold(version)
        digest.fold(lease)
        digest.fold(length)
        cell.withUnsafeBytes { digest.fold($0) }
        return digest
    }
}

extension UInt64 {
    /// Makes this the digest of what it stood for and of `number` behind it.
    @inlinable
    package mutating func fold(_ number: UInt64) {
        let (high, low) = (self ^ number ^ 0x9e37_79b9_7f4a_7c15).multipliedFullWidth(by: 0xd6e8_feb8_6659_fd93)
        self = (high ^ low) &+ number
    }

    @inlinable
    package mutating func fold(_ bytes: UnsafeRawBufferPointer) {
        fold(UInt64(bytes.count))
        var offset = 0
        while offset + 8 <= bytes.count {
            fold(UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)))
            offset += 8
        }
        var rest: UInt64 = 0
        while offset < bytes.count {
            rest = rest << 8 | UInt64(bytes[offset])
            offset += 1
        }
        fold(rest)
    }
}
