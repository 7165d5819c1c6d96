import Base
import Consensus

/// Follows the applied entries, for snapshots to keep and for peers to compare.
struct SuccessionRecord {
    private var applied = Succession()
    private var appliedTerm: Term = 0
    /// What the start found on the disk: peers are greeted before it is applied.
    var recovered: (starts: [Succession.Start], committed: Index) = ([], 0)

    mutating func begin(at snapshot: SnapshotPoint) {
        (applied, appliedTerm) = (snapshot.succession ?? Succession(after: snapshot.index), snapshot.term)
    }

    mutating func note(_ entry: Entry) {
        if entry.term != appliedTerm { applied.add(Succession.Start(entry)) }
        appliedTerm = entry.term
        applied.through = entry.index
        // Until now each member knew what followed its own last snapshot. Snapshots must be the same everywhere.
        if entry.kind == .featureLevel { applied = Succession(after: entry.index) }
    }

    /// Nil while some member could not read it.
    func forSnapshot(at level: FeatureLevel) -> Succession? { level >= .successions ? applied : nil }

    var committed: Succession {
        var all = applied
        for start in recovered.starts where start.term > appliedTerm && start.index <= recovered.committed { all.add(start) }
        all.through = max(all.through, recovered.committed)
        return all
    }
}
