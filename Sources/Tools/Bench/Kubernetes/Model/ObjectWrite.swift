import Base
import EventLoop

/// One put or deletion, from its first attempt until every watcher has seen it.
@BenchActor
final class ObjectWrite {
    let number: Int
    let before: ObjectState
    let isDeletion: Bool
    let sentAt = Loop.now
    /// The revisions that the write can have. Its response and its events narrow them, in any order. A range remains only for a deletion
    /// whose response was lost.
    private(set) var revisions: ClosedRange<UInt64>
    var outcome = Outcome.pending

    enum Outcome { case pending, applied, failed }

    /// `revision` was acknowledged before this write began.
    init(_ number: Int, from before: ObjectState, isDeletion: Bool, after revision: UInt64) {
        (self.number, self.before, self.isDeletion, revisions) = (number, before, isDeletion, revision + 1 ... .max)
    }

    /// False if `range` contradicts what is already known.
    func narrow(to range: ClosedRange<UInt64>) -> Bool {
        guard revisions.overlaps(range) else { return false }
        revisions = revisions.clamped(to: range)
        return true
    }

    /// Whether a read at `revision` includes this write; nil if that is unknown.
    func isVisible(at revision: UInt64) -> Bool? {
        if outcome == .failed || revisions.lowerBound > revision { return false }
        return revisions.upperBound <= revision ? true : nil
    }

    func state(at revision: UInt64) -> ObjectState { before.changed(at: revision, isDeletion: isDeletion) }
}
