import Base

/// A change to a key, as it concerns frozen versions: one that has the previous record now keeps it alive.
public struct Replacement: Sendable {
    public let key: Bytes
    /// The revision that wrote the previous record; 0 if the key is new.
    public let since: UInt64
    /// What the previous record counted against the quota.
    public let bytes: Int
    /// The part of `bytes` that the history holds too, until it is compacted.
    public let sharedBytes: Int

    /// The history holds a larger key and value by reference.
    public static let mostCopiedBytes = PastChange.mostCopied

    init(_ key: Bytes, previous: Record?) {
        let cell = previous?.cell.count ?? 0
        (self.key, since, sharedBytes) = (key, previous?.modified ?? 0, cell > Self.mostCopiedBytes ? cell : 0)
        bytes = previous.map { $0.quotaBytes + ($0.lease == 0 ? 0 : LeaseTable.bytes(ofAttaching: key)) } ?? 0
    }
}

extension Keyspace {
    /// Whether entries note their replacements. A `LongEntry` never does: the list would be as large as the store.
    public var notesReplacements: Bool {
        get { contents.notesReplacements }
        set { contents.notesReplacements = newValue }
    }

    public mutating func takeReplacements(_ visit: (Replacement) -> Void) {
        for replacement in contents.replacements { visit(replacement) }
        contents.replacements.clear()
    }

    /// Bytes of history that were dropped since this store was loaded.
    public var droppedHistoryBytes: Int { contents.history.droppedCost }
}

extension Keyspace {
    /// The records of `version` that neither the store nor its history holds. For checkers: O(keys).
    package borrowing func recordsRetained(by version: FrozenKeyspace) -> [Replacement] {
        var retained: [Replacement] = []
        version.contents.map.forEach(after: nil) { record in
            guard contents.map.record(for: record.key)?.modified != record.modified else { return true }
            let isInHistory = record.cell.count > Replacement.mostCopiedBytes && contents.history.compacted <= version.revision
            if !isInHistory { retained.append(Replacement(record.key, previous: record)) }
            return true
        }
        return retained
    }
}
