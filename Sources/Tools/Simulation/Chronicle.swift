import Base
import Keyspace
import Replica

/// What the log has done to keys, as the first member told that applied it: what watchers must hear, and what reads of the past must find.
struct Chronicle {
    struct Change {
        var revision: UInt64
        var key: Bytes
        /// Digests of all that was, and is, known of the key; 0: there was none, or is none.
        var before: UInt64
        var now: UInt64
        /// Of all keys together, after this change.
        var everything: UInt64
    }

    /// By revision; those of one revision in the order in which watchers hear of them.
    private(set) var changes: [Change] = []
    /// By index, from 1: the earliest revision that can be read when the entry is applied.
    private(set) var earliest: [UInt64] = []

    /// The next entry of the log is applied for the first time.
    mutating func note(_ entry: StepRecord.Applied, _ changed: ArraySlice<DigestedChange>) {
        earliest.append(entry.earliest)
        for change in changed where change.before != change.now {
            let everything = (changes.last?.everything ?? 0) ^ change.before ^ change.now
            changes.append(
                Change(revision: entry.revision, key: change.key, before: change.before, now: change.now, everything: everything))
        }
    }

    /// Where the first change of `revision` or a later one stands, or will.
    func place(of revision: UInt64) -> Int {
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle].revision < revision { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Moves `place` to the next change of these keys; nil when there is none yet.
    func next(of keys: KeyRange, _ place: inout Int) -> Change? {
        while place < changes.count {
            if keys.contains(changes[place].key) { return changes[place] }
            place += 1
        }
        return nil
    }

    /// What the revision of the change at `place` has done to a key, there or behind it.
    func change(of key: Bytes, inRevisionAt place: Int) -> Change? {
        changes[place...].prefix { $0.revision == changes[place].revision }.first { $0.key == key }
    }

    /// The digest of the store as it was at a revision.
    func digest(at revision: UInt64) -> UInt64 { changes[..<place(of: revision + 1)].last?.everything ?? 0 }

    /// The same of some keys.
    func digest(of keys: KeyRange, at revision: UInt64) -> UInt64 {
        changes[..<place(of: revision + 1)].reduce(0) { keys.contains($1.key) ? $0 ^ $1.before ^ $1.now : $0 }
    }

    /// The digest of what a key was at a revision; 0 when it did not exist.
    func digest(of key: Bytes, at revision: UInt64) -> UInt64 {
        changes[..<place(of: revision + 1)].last { $0.key == key }?.now ?? 0
    }
}
