@_spi(Sabotage) import Base
import Consensus
import LogFormat

/// The file `state` holds what no other member can repair, twice, in two blocks: term and vote, and a witness of a frame in the newest
/// segment, so that a start misses that segment when it is gone.
enum StateFile {
    static let blocks = [0, Format.blockBytes]

    /// A sync must follow. A crash before it may leave an old copy beside a new one; nobody has relied on the new one then.
    static func steps(writing slot: StateSlot, to file: DiskFile) -> [DiskStep] {
        let bytes = slot.encode()
        return blocks.map { .write(file, offset: $0, slices: [bytes]) }
    }

    /// Whole blocks, and a sync: to write less, the kernel would first have to read a block that may be unreadable.
    static func steps(renewing file: DiskFile, _ slot: StateSlot, _ witness: Witness?) -> [DiskStep] {
        let block = Format.block(of: [slot.encode(), witness?.encode(member: slot.member) ?? Bytes()])
        return blocks.map { .write(file, offset: $0, slices: [block]) } + [.sync(file)]
    }

    /// The frame must be durable.
    static func steps(writing witness: Witness, member: MemberID) -> [DiskStep] {
        let bytes = witness.encode(member: member)
        return blocks.map { .write(.state, offset: $0 + Format.sectorBytes, slices: [bytes]) }
    }
}

extension RecoveryReader {
    /// The newer copy of term and vote, and the damage to the other one, if any.
    func readState(of member: MemberID?) throws(RecoveryFailure) -> (slot: StateSlot, damage: Damage?) {
        let file = DiskFile.state
        guard size(of: file) != nil else { throw .damaged(file, at: 0, "the file is missing") }
        var slots: [StateSlot] = []
        var damage: Damage?
        for place in StateFile.blocks {
            let bytes = try bytes(file, place, Format.sectorBytes)
            do throws(RecordFault) {
                let slot = try StateSlot(decoding: bytes)
                guard member == nil || slot.member == member else { throw RecordFault.invalid("it is misplaced") }
                slots.append(slot)
            } catch {
                if case .newerFormat(let version) = error { throw .newerFormat(file, version: version) }
                // Format 1 begins with one slot.
                if error == .blank, slots.first?.number == 1, slots.first?.hasTwin == false { continue }
                damage = damage ?? Damage(file, at: place, "term and vote: \(error)")
            }
        }
        if slots.isEmpty, limits.sabotage == .lostVoteIgnored, let member {
            return (StateSlot(number: 1, member: member, term: try latestTerm(of: member), votedFor: nil), damage)
        }
        // Format 1 writes its slots in turn: the damaged one may have held the newer vote (pitfall 4).
        if let damage, slots.first?.hasTwin != true { throw .damaged(damage) }
        slots.sort { $0.number < $1.number }
        return (slots[limits.sabotage == .olderStateSlot ? 0 : slots.count - 1], damage)
    }

    /// The frame that the log must reach. Nil without the file, in a directory of format 1, and before the first frame.
    func readStateWitness(of member: MemberID) throws(RecoveryFailure) -> Witness? {
        guard size(of: .state) != nil else { return nil }
        let copies = try StateFile.blocks.map { (block) throws(RecoveryFailure) in
            try bytes(.state, block + Format.sectorBytes, Format.sectorBytes)
        }
        return copies.compactMap { try? Witness(decoding: $0, member: member) }.max {
            ($0.sequence, $0.committed) < ($1.sequence, $1.committed)
        }
    }

    private func latestTerm(of member: MemberID) throws(RecoveryFailure) -> Term {
        try LogRemains(self, member: member, salt: 0).stretches.last?.term ?? 0
    }
}

extension StateSlot {
    package var hardState: HardState {
        get { HardState(term: term, votedFor: votedFor, lostThrough: LogPosition(index: lostIndex, term: lostTerm)) }
        set {
            (term, votedFor) = (newValue.term, newValue.votedFor)
            (lostIndex, lostTerm) = (newValue.lostThrough.index, newValue.lostThrough.term)
        }
    }

    /// A term is durable before any entry of it: a slot with an earlier term is an old one.
    func check(lastTerm: Term) throws(RecoveryFailure) {
        guard lastTerm > term else { return }
        throw .damaged(.state, at: 0, "it records term \(term), but the log or its snapshot has an entry of term \(lastTerm)")
    }
}
