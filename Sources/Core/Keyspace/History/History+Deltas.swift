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
    func record(before position: UInt64, current: (_ lastChange: UInt64) -> Bytes?) -> Record? {
        guard let change = change(at: position) else { return nil }
        guard change.flags.contains(.isDelta) else { return change.record(heldCell(at: position)) }
        var deltas = [position]
        var cell: Bytes?
        while let last = deltas.last, let next = self.change(at: last)?.next {
            // A later version may have linked it to a change that this one does not have.
            guard next != 0, next < linksEnd else {
                cell = current(last)
                break
            }
            guard self.change(at: next)?.flags.contains(.isDelta) == true else {
                cell = heldCell(at: next)
                break
            }
            deltas.append(next)
        }
        for delta in deltas.reversed() {
            guard let base = cell else { break }
            cell = change.expand(heldCell(at: delta), against: base[Int(change.keyLength)..<base.count])
        }
        if cell == nil, followsLaterLinks {
            // The planted bug gives a wrong value, where the checksum would stop the simulator itself.
            let held = heldCell(at: position)
            cell = held.appending(Bytes(repeatElement(0, count: change.bodyLength - held.count)))
        }
        guard let cell else { PastChange.stopForDamage() }
        return change.record(cell)
    }

    private var linksEnd: UInt64 { followsLaterLinks ? endOfLastPiece : end }

    /// Replaces the whole value at a position with a delta, while a snapshot is loaded. Nothing else has that chunk yet.
    func shorten(at position: UInt64, against successor: Bytes) {
        // A history that keeps nothing more would not hold the successor once that is replaced.
        guard limits.bytes > 0, let change = change(at: position), change.flags.contains(.isHeld) else { return }
        let delta = successor.withUnsafeBytes { Self.delta(of: heldCell(at: position), in: change, depth: change.head.depth, against: $0) }
        if let delta { replaceCell(at: position, with: delta, isDelta: true) }
    }

    /// Makes the last change of a key independent of the key's value, which a loader is about to replace without a revision.
    func detach(from current: Record) {
        guard change(at: current.last)?.flags.contains(.isDelta) == true else { return }
        guard let whole = record(before: current.last, current: { _ in current.cell }) else { return }
        replaceCell(at: current.last, with: whole.cell, isDelta: false)
    }
}

extension PastChange {
    /// The key and the value, from the key and the delta. Nil if `successor` is not the value that the delta was made for.
    func expand(_ held: Bytes, against successor: Bytes) -> Bytes? {
        Delta.decode(held[Int(keyLength)..<held.count], against: successor, after: held[0..<Int(keyLength)])
    }

    /// What the key was, from the cell that the change holds and the value that the change has left.
    func record(_ held: Bytes, successor: @autoclosure () -> Value?) -> Record? {
        guard flags.contains(.isDelta) else { return record(held) }
        guard case .data(let base)? = successor(), let cell = expand(held, against: base) else { Self.stopForDamage() }
        return record(cell)
    }

    /// No input leads here: a delta is made from this member's own values. A restart reads them from the disk again.
    static func stopForDamage() -> Never { fatalError("a value in the history does not match its checksum: check this host's memory") }
}

extension KeyspaceContents {
    func record(before position: UInt64, of key: Bytes) -> Record? {
        history.record(before: position) { _ in map.record(for: key)?.cell }
    }
}
