import Base
import LogFormat

/// The last durable frame is written down a second time when the log falls quiet, with what is known to be committed: by the first a
/// start tells damage from a torn tail, by the second it knows what it may apply though no other member is there.
extension WriteAheadLog {
    /// Entries up to `index` are committed; the log is written up to `written`.
    mutating func note(committed index: Index, written: Index) {
        knownCommitted = min(index, written)
        guard index > committed else { return }
        committed = index
        // Followers learn of the last commit after the log has fallen quiet.
        if lastFrame != nil, quietSince == nil, !witnessIsDue { quietSince = now }
    }

    mutating func startWitness() -> DiskOperation? {
        witnessIsDue = false
        guard let lastFrame, lastFrame.sequence > witnessed || knownCommitted > witnessedCommitted else { return nil }
        let witness = nextWitness(of: lastFrame)
        return start(.witness(witness), steps(writing: witness) + [.sync(.segment(lastFrame.segment))])
    }

    /// While the log is never quiet, a witness of the frame before shares a new frame's sync now and then.
    mutating func takeWitnessAlong(into steps: inout [DiskStep]) -> Witness? {
        guard let lastFrame, lastFrame.segment == segment.number, lastFrame.sequence > witnessed,
            now >= witnessedAt + limits.witnessPause
        else { return nil }
        let witness = nextWitness(of: lastFrame)
        steps += self.steps(writing: witness)
        return witness
    }

    private mutating func nextWitness(of frame: Witness) -> Witness {
        witnessTurn &+= 1
        witnessedAt = now
        var witness = frame
        witness.committed = knownCommitted
        return witness
    }

    /// One copy in `state` keeps the commit hint should the segment vanish. It is true whenever it reaches the disk, and gets no sync.
    private func steps(writing witness: Witness) -> [DiskStep] {
        [.write(.segment(witness.segment), offset: Witness.place(turn: witnessTurn), slices: [witness.encode(member: member)])]
            + StateFile.steps(writing: witness, member: member).suffix(1)
    }

    mutating func wasWritten(_ witness: Witness) {
        witnessed = max(witnessed, witness.sequence)
        witnessedCommitted = max(witnessedCommitted, witness.committed)
    }
}
