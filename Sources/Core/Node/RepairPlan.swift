@_spi(Sabotage) import Base
import Consensus

/// A snapshot and the entries behind it: together they replace a damaged directory.
struct RepairPlan {
    /// `.start` without a snapshot.
    var base: LogPosition
    /// Ascending, without gaps.
    var stretches: [Stretch]

    var end: LogPosition { stretches.last?.end ?? base }
}

/// All that a damaged member and the members that answered it hold together. docs/internals/divergences.md has the argument for its rules.
struct Inventory {
    /// Snapshots to begin with, the member's own first.
    private let bases: [LogPosition]
    private let stretches: [Stretch]
    private let end: LogPosition
    /// Somebody knows that everything up to here is committed.
    let committed: Index

    /// `unusable`: snapshots with a chunk that is damaged in every copy.
    init(own: Holdings, others: [Holdings], unusable: [Index]) {
        let all = [own] + others
        let snapshots = all.flatMap(\.snapshots).filter { $0.term > 0 && !unusable.contains($0.index) }.sorted(by: >)
        bases = snapshots.filter { $0.index == own.snapshots.last?.index } + snapshots + [.start]
        stretches = Stretch.merging(all.flatMap(\.stretches))
        end = all.reduce(.start) { max($0, $1.end) }
        committed = all.reduce(0) { max($0, $1.committed) }
    }

    private var newestBase: LogPosition { bases.max() ?? .start }

    /// A way to the log that ends at `end`, or to a snapshot beyond it; nil when entries are missing.
    func plan(to end: LogPosition) -> RepairPlan? {
        for base in bases {
            if case .whole(let stretches) = chain(from: base, to: end) { return RepairPlan(base: base, stretches: stretches) }
        }
        return nil
    }

    /// The end of the most up-to-date log. An entry that nobody holds is dropped with all behind it, if it is above `floor`.
    func bestEnd(droppingAbove floor: Index) -> LogPosition {
        var end = end
        while case .broken(let gap) = chain(from: newestBase, to: end), gap.index > floor {
            end = stretches.filter { $0.term <= gap.term && $0.first < gap.index }
                .reduce(newestBase) { max($0, LogPosition(index: min($1.last, gap.index.previous), term: $1.term)) }
        }
        return end
    }

    /// The entries behind the newest usable snapshot, up to `last`, that nobody holds.
    func missing(through last: Index) -> [ClosedRange<Index>] {
        var gaps: [ClosedRange<Index>] = []
        var next = newestBase.index.next
        for stretch in stretches.sorted(by: { $0.first < $1.first }) where next <= last {
            if stretch.first > next { gaps.append(next...min(last, stretch.first.previous)) }
            next = max(next, stretch.last.next)
        }
        if next <= last { gaps.append(next...last) }
        // Only superseded entries of that index may be left.
        if gaps.isEmpty, case .broken(let gap) = chain(from: newestBase, to: end) { return [gap.index...gap.index] }
        return gaps
    }

    private enum Chain {
        case whole([Stretch])
        case broken(at: LogPosition)
    }

    /// Walks back from `end`, from each entry to the one that it names before it.
    private func chain(from base: LogPosition, to end: LogPosition) -> Chain {
        var chain: [Stretch] = []
        var position = end
        while position.index > base.index {
            guard var stretch = stretches.last(where: { $0.contains(position) }) else { return .broken(at: position) }
            stretch.last = position.index
            if stretch.first <= base.index { (stretch.first, stretch.previousTerm) = (base.index.next, stretch.term) }
            chain.append(stretch)
            position = LogPosition(index: stretch.first.previous, term: stretch.previousTerm)
        }
        // A log that does not pass through the snapshot gives way to it (figure 5.3).
        return .whole(position == base ? chain.reversed() : [])
    }
}
