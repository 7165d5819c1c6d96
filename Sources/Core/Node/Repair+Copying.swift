@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
import Storage

// Carries out a plan. Each record comes from the member's own directory where it is whole there, and else from another member.
extension Repair {
    struct Copy {
        let plan: RepairPlan
        /// Nil once the snapshot is whole.
        var chain: SnapshotChain?
        var usesOwnChunks: Bool
        /// The members whose copy of the next chunk is damaged, too.
        var tried: [MemberID] = []
        /// Begun once the snapshot is whole.
        var log: LogDraft?

        /// The next entry, and the last one of its term.
        var wanted: (first: LogPosition, last: Index)? {
            let index = (log?.end ?? plan.base).index.next
            return plan.stretches.first { $0.last >= index }.map { (LogPosition(index: index, term: $0.term), $0.last) }
        }
    }

    mutating func begin(_ plan: RepairPlan) {
        do {
            // Checksums that hold over a content that cannot be loaded: it was wrong before it was written.
            let isWhole = try isWhole(plan.base)
            let isWrong = isWhole && rejectedSnapshot == .snapshot(plan.base.index.rawValue)
            try advance(Copy(plan: plan, chain: isWhole && !isWrong ? nil : SnapshotChain(), usesOwnChunks: !isWrong))
        } catch {
            fail(error, plan)
        }
    }

    mutating func take(_ answer: Fetched?, from peer: Configuration.Member) {
        guard case .copying(var copy) = phase else { return }
        // Leaves `copy` the only owner of its entries.
        phase = .asking
        let plan = copy.plan
        do {
            switch answer {
            case .snapshot(let bytes) where copy.chain != nil:
                copy.tried.append(peer.id)
                report.fetchedSnapshotBytes += try append(bytes, to: &copy)
            case .entries(let entries) where copy.chain == nil && !entries.isEmpty:
                for entry in entries {
                    guard entry.position == copy.wanted?.first else { return endRound("\(peer.name)'s log has changed") }
                    try copy.log?.append(entry)
                }
                report.fetchedEntries += entries.count
            default:
                failedFetches[peer.id, default: 0] += 1
                return endRound("\(peer.name) did not send what it had offered")
            }
            try advance(copy)
        } catch {
            fail(error, plan)
        }
    }

    /// A full disk ends only the round. Older snapshots make room once a running member has a newer store, and all data does when a
    /// quorum holds it.
    private mutating func fail(_ error: DiskError, _ plan: RepairPlan) {
        do throws(DiskError) {
            guard error.isFull else { throw error }
            lacksRoom = true
            let holders = answers.count { $0.peer.isVoter && $0.holdings.activity != .repairing && $0.holdings.end >= own.end }
            if holders >= configuration.quorum, try remains.discardData() {
                (own.snapshots, own.stretches) = ([], [])
                return endRound("the disk is full: discarding the local copies, because a running quorum has all of this member's data")
            }
            let isSafe = answers.contains { $0.holdings.activity != .repairing && $0.holdings.committed >= plan.base.index }
            let oldest = isSafe ? min(plan.base.index, remains.snapshots.last?.index ?? 0) : 0
            try remains.makeRoom(keepingSnapshotsFrom: oldest)
            own.snapshots.removeAll { $0.index < oldest }
            endRound("the disk needs room for a full copy of the snapshot and the log (\(error.message))", isCostly: true)
        } catch {
            result = .failure(.disk(error))
        }
    }

    /// Goes on until another member must be asked.
    private mutating func advance(_ copy: consuming Copy) throws(DiskError) {
        let base = copy.plan.base
        while let offset = copy.chain?.offset {
            if copy.usesOwnChunks, try append(try remains.readSnapshot(base.index, offset: offset), to: &copy) > 0 { continue }
            let tried = copy.tried
            guard
                let source = answers.first(where: {
                    !tried.contains($0.peer.id) && $0.holdings.snapshots.contains { $0.index == base.index }
                })
            else {
                // No chunk follows the member's own ones if its snapshot was never that of the others.
                if copy.usesOwnChunks, offset > 0, !tried.isEmpty {
                    return try advance(Copy(plan: copy.plan, chain: SnapshotChain(), usesOwnChunks: false))
                }
                unusableSnapshots.append(base.index)
                return decide()
            }
            phase = .copying(copy)
            return ask(source.peer, .snapshot(base.index, offset: offset))
        }
        if copy.log == nil {
            own.snapshots.removeAll { $0.index < base.index }
            copy.log = try remains.draftLog(behind: base)
        }
        while let (first, last) = copy.wanted {
            let found = ownEntries(from: first, through: last)
            for entry in found { try copy.log?.append(entry) }
            guard found.isEmpty else { continue }
            guard let source = answers.first(where: { $0.holdings.stretches.contains { $0.contains(first) } }) else {
                return endRound("entry \(first.index) was damaged during the repair")
            }
            let nextOwn = own.stretches.first { $0.term == first.term && $0.first > first.index }?.first
            phase = .copying(copy)
            return ask(source.peer, .entries(from: first, through: min(last, nextOwn?.previous ?? last)))
        }
        if let log = copy.log { try remains.replaceLog(with: log) }
        report.lastIndex = copy.plan.end.index
        result = .success(report)
    }

    private mutating func ownEntries(from first: LogPosition, through last: Index) -> [Entry] {
        var first = first
        if sabotage == .repairIgnoresTerm, let other = own.stretches.first(where: { $0.first...$0.last ~= first.index }) {
            first.term = other.term
        }
        return remains.log.entries(from: first, through: last)
    }

    /// Adds the whole chunks at the beginning of `bytes` to the snapshot, and answers their size.
    private mutating func append(_ bytes: Bytes, to copy: inout Copy) throws(DiskError) -> Int {
        guard var chain = copy.chain else { return 0 }
        let (base, offset) = (copy.plan.base, chain.offset)
        let whole = chain.follow(bytes)
        guard !whole.isEmpty else { return 0 }
        try remains.draftSnapshot(base.index, whole, at: offset)
        (copy.chain, copy.tried) = (chain.isAtEnd ? nil : chain, [])
        if chain.isAtEnd {
            try remains.finishSnapshot(base, length: chain.offset)
            rejectedSnapshot = nil
            own.snapshots = own.snapshots.filter { $0.index != base.index } + [base]
        }
        return whole.count
    }

    private func isWhole(_ base: LogPosition) throws(DiskError) -> Bool {
        guard let header = remains.snapshots.first(where: { $0.index == base.index })?.header else { return base == .start }
        var chain = SnapshotChain()
        while !chain.follow(try remains.readSnapshot(base.index, offset: chain.offset)).isEmpty {}
        return chain.isAtEnd && chain.offset == header.length
    }
}
