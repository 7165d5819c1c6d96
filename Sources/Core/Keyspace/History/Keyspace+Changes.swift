public import Base

/// What one revision did to one key. One from the history needs `rebuild` before its values are read.
public struct KeyChange: Sendable, Equatable {
    public var key: Bytes
    public var revision: UInt64
    /// What the key is since then; nil when it was deleted.
    public var now: KeyEntry?
    /// What it was before; nil when there was none, or when nobody asked.
    public var before: KeyEntry?

    public init(key: Bytes, revision: UInt64, now: KeyEntry?, before: KeyEntry? = nil) {
        self.key = key
        self.revision = revision
        self.now = now
        self.before = before
    }

    public enum Kind: Sendable { case set, delete }
    public var kind: Kind { now == nil ? .delete : .set }

    /// Bytes of its keys and values, and what is around them.
    public var size: Int { 64 + key.count + (now?.valueSize ?? 0) + (before?.valueSize ?? 0) }

    /// See `KeyEntry.rebuild`.
    public mutating func rebuild() -> Int {
        let bytes = now?.rebuild() ?? 0
        guard let deferred = before?.deferred, case .data(let base)? = now?.value else { return bytes + (before?.rebuild() ?? 0) }
        before.update { $0.value = .data(deferred.data(against: base)) }
        return bytes + deferred.size
    }
}

/// Where somebody stands who follows the changes.
public struct ChangeCursor: Sendable, Equatable {
    /// All changes up to this revision are known, and those of the next one that stand before `position`.
    public private(set) var revision: UInt64
    /// Where the next change will stand; 0: that is to be found.
    fileprivate var position: UInt64 = 0

    public init(after revision: UInt64) { self.revision = revision }

    fileprivate mutating func move(to revision: UInt64, _ position: UInt64) {
        self.revision = revision
        self.position = position
    }
}

extension Keyspace {
    /// The earliest revision that can be read. Changes after it are known.
    public var compactedRevision: UInt64 { contents.history.compacted }
    /// The earliest revision whose changes are known: that one, or the next.
    public var earliestChange: UInt64 { contents.history.earliestChange }

    /// Where somebody stands who knows all changes there are.
    public var present: ChangeCursor {
        var cursor = ChangeCursor(after: contents.revision)
        cursor.position = contents.history.end
        return cursor
    }

    /// Visits the changes behind `cursor`, which are not compacted, in order, and moves it behind them: until `visit` says false, which
    /// may be in the middle of a revision, or through revision `last`. The key is lent; `change(at:)` gives the rest.
    public borrowing func forEachChange(
        after cursor: inout ChangeCursor, through last: UInt64 = .max, _ visit: (_ key: UnsafeRawBufferPointer, _ position: UInt64) -> Bool
    ) {
        precondition(cursor.revision + 1 >= contents.history.earliestChange, "changes that are compacted")
        var position = contents.history.isKnown(cursor.position) ? cursor.position : contents.history.place(after: cursor.revision)
        var goesOn = true
        while let change = contents.history.nextChange(&position) {
            guard goesOn, change.revision <= last else { return cursor.move(to: min(change.revision - 1, last), position) }
            goesOn = contents.history.withKey(of: change, at: position) { visit($0, position) }
            position += UInt64(change.size)
        }
        cursor.move(to: min(contents.revision, last), position)
    }

    /// Visits the changes of one key after a revision that can be read, in order, until `visit` says false. It follows the links
    /// between the key's versions, so it looks at no other key.
    public borrowing func forEachChange(of key: Bytes, after revision: UInt64, withBefore: Bool, _ visit: (KeyChange) -> Bool) {
        guard let now = contents.map.record(for: key) ?? contents.history.deleted.record(for: key), now.modified > revision else { return }
        var position = contents.history.firstChange(upTo: now.last, after: revision)
        // Nothing links to a change that only created its key (`PastChange.Flags.creates`).
        let since = contents.history.change(at: position)?.since ?? now.modified
        if since > revision, let created = contents.pastRecord(at: since, now) {
            guard visit(KeyChange(key: key, revision: since, now: created.entry)) else { return }
        }
        while position < contents.history.end, let past = contents.history.change(at: position) {
            if let change = change(at: position, withBefore: withBefore), !visit(change) { return }
            position = past.next
        }
    }

    /// How long the history after a revision is. A chunk holds at most a few thousand changes.
    public borrowing func historyChunks(after revision: UInt64) -> Int { contents.history.pieceIndices(after: revision).count }

    /// The kind of a change that `forEachChange` has shown. Reads no value.
    public borrowing func kindOfChange(at position: UInt64) -> KeyChange.Kind {
        contents.history.change(at: position)?.flags.contains(.deletes) == true ? .delete : .set
    }

    /// The change that `forEachChange` has shown; nil when it left all as it was: a key that was made and deleted at once.
    public borrowing func change(at position: UInt64, withBefore: Bool) -> KeyChange? {
        guard let change = contents.history.change(at: position) else { return nil }
        let key = contents.history.withKey(of: change, at: position) { Bytes(copying: $0) }
        // A `LongEntry` may have linked it to a change that this version does not have.
        let now: KeyEntry? =
            if change.flags.contains(.creates) {
                contents.pastRecord(for: key, at: change.revision)?.entry
            } else if change.next != 0, change.next < contents.history.end {
                contents.history.record(before: change.next) { _ in contents.map.record(for: key)?.cell }?.entry
            } else {
                change.flags.contains(.deletes) ? nil : contents.map.record(for: key).map { KeyEntry($0) }
            }
        guard now != nil || change.flags.contains(.existed) else { return nil }
        let before = withBefore ? change.entry(contents.history.heldCell(at: position), successor: now, meter: rebuilds) : nil
        return KeyChange(key: key, revision: change.revision, now: now, before: before)
    }
}

extension History {
    /// Where the first change after `revision` stands, or will.
    fileprivate func place(after revision: UInt64) -> UInt64 {
        guard let low = pieceIndices(after: revision).first else { return end }
        var offset = 0
        while true {
            let change = pieces[low].chunk.change(at: offset)
            guard change.revision <= revision else { return position(low, offset) }
            offset += change.size
        }
    }

    /// Visits the changes after a revision with their keys, in order, until `visit` says false.
    func forEachChange(after revision: UInt64, _ visit: (PastChange, UnsafeRawBufferPointer) -> Bool) {
        var position = place(after: revision)
        while let change = nextChange(&position), withKey(of: change, at: position, { visit(change, $0) }) {
            position += UInt64(change.size)
        }
    }

    /// The change at `position` or, where its piece ends, the next one's first; nil at the end.
    fileprivate func nextChange(_ position: inout UInt64) -> PastChange? {
        var piece = Int(position >> 20) - Int(firstNumber)
        var offset = Int(position & 0xf_ffff)
        while piece < pieces.count, offset == pieces[piece].end { (piece, offset) = (piece + 1, 0) }
        guard piece < pieces.count else { return nil }
        position = self.position(piece, offset)
        return pieces[piece].chunk.change(at: offset)
    }
}
