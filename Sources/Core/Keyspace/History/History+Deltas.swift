import Base

// A large value that was replaced by a similar one is held as a `Delta` against its successor: the value that the key's next change
// holds, or else the key's current one. Only this member's memory shows it. Positions, costs and snapshots count whole values.
extension History {
    /// One change of a key in so many is whole, which limits the steps to any value.
    private static let anchorSpacing: UInt8 = 16

    /// The key and the delta to hold instead of `cell`, if that saves enough. `depth` is that of the change.
    static func delta(
        of cell: Bytes, in change: PastChange, depth: @autoclosure () -> UInt8, against successor: UnsafeRawBufferPointer
    ) -> Bytes? {
        guard change.flags.intersection([.existed, .isList, .deletes, .extends]) == .existed else { return nil }
        let delta = cell.withUnsafeBytes { bytes in
            let key = UnsafeRawBufferPointer(rebasing: bytes[..<Int(change.keyLength)])
            return Delta.encode(UnsafeRawBufferPointer(rebasing: bytes[key.count...]), against: successor, after: key)
        }
        return delta != nil && depth() % anchorSpacing != anchorSpacing - 1 ? delta : nil
    }

    /// What a key was before the change at a position; nil if it did not exist, or the change is compacted. `current` gives the key and
    /// value that the key's last change, at the given position, has left in this version of the store.
    func record(before position: UInt64, current: (_ lastChange: UInt64) -> Bytes?) -> PastRecord? {
        guard let change = change(at: position) else { return nil }
        guard change.flags.contains(.isDelta) else { return change.record(heldCell(at: position)).map { PastRecord($0) } }
        let deferred = deferredValue(of: change, at: position, current: current)
        return change.record(deferred.key).map { PastRecord($0, deferred: deferred) }
    }

    private func deferredValue(of change: PastChange, at position: UInt64, current: (_ lastChange: UInt64) -> Bytes?) -> DeferredValue {
        func whole(_ cell: Bytes?) -> DeferredValue.Successor { cell.map { .whole($0[Int(change.keyLength)..<$0.count]) } ?? .missing }
        // A later version may have linked it to a change that this one does not have.
        let next = change.next < linksEnd ? self.change(at: change.next) : nil
        let successor: DeferredValue.Successor =
            switch next {
            case nil: whole(current(position))
            case let next? where next.flags.contains(.isDelta): .deferred(deferredValue(of: next, at: change.next, current: current))
            case _?: whole(heldCell(at: change.next))
            }
        return DeferredValue(change, held: heldCell(at: position), successor: successor, meter: meter, toleratesDamage: followsLaterLinks)
    }

    private var linksEnd: UInt64 { followsLaterLinks ? endOfLastPiece : end }

    /// Replaces the whole value at a position with a delta, while a snapshot is loaded. Nothing else has that chunk yet.
    mutating func shorten(at position: UInt64, against successor: Bytes) {
        // A history that keeps nothing more would not hold the successor once that is replaced.
        guard limits.bytes > 0, let change = change(at: position), change.flags.contains(.isHeld) else { return }
        let delta = successor.withUnsafeBytes { Self.delta(of: heldCell(at: position), in: change, depth: change.head.depth, against: $0) }
        guard let delta else { return }
        replaceCell(at: position, with: delta, isDelta: true)
        hasDeltas = true
    }

    /// Makes the last change of a key independent of the key's value, which a loader is about to replace without a revision.
    func detach(from current: Record) {
        guard change(at: current.last)?.flags.contains(.isDelta) == true else { return }
        guard let whole = record(before: current.last, current: { _ in current.cell }) else { return }
        replaceCell(at: current.last, with: whole.rebuilt().cell, isDelta: false)
    }
}

extension PastChange {
    /// What the key was, from the cell that the change holds and the entry that the change has left.
    func entry(_ held: Bytes, successor now: KeyEntry?, meter: RebuildMeter) -> KeyEntry? {
        guard flags.contains(.isDelta) else { return record(held).map { KeyEntry($0) } }
        let successor: DeferredValue.Successor =
            switch now?.stored {
            case .whole(.data(let data))?: .whole(data)
            case .deferred(let value)?: .deferred(value)
            default: .missing
            }
        let deferred = DeferredValue(self, held: held, successor: successor, meter: meter)
        return record(deferred.key).map { PastRecord($0, deferred: deferred).entry }
    }
}
