@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) public import Replica

/// When this member applied its entries, by its wall clock. The log's own time cannot tell: it skips idle periods and outages.
/// It is kept in memory only, in the steady time of `SteadyClock`.
public struct AppliedTimes: Sendable {
    struct Mark: Sendable {
        var index: Index
        var revision: UInt64
        var wallMs: UInt64
        /// If the entries since the previous mark were applied late: they were committed after this time.
        var earliestMs = UInt64.max
    }

    private struct Backlog {
        /// The commit index at `notedMs`.
        var through: Index
        var notedMs: UInt64
        /// An election timeout after the oldest waiting entry may have been committed. Entries applied later are marked as late.
        var dueMs: UInt64
    }

    /// Of the entries that are applied within one such period of the clock, the last is remembered.
    static let resolutionMs: UInt64 = 10

    private let capacity: Int
    /// Ascending in index and time.
    private var marks: [Mark] = []
    private(set) var clock = SteadyClock()
    private var witness = CommitWitness()
    /// This member leads, and has applied the entries of earlier terms.
    private var isCommitting = false
    private var committedAtLastTurn: Index = 0
    /// A member whose next turn comes later than this has been paused.
    private var nextTurnDueMs = UInt64.max
    /// What was committed when this member was last paused. The others may have applied it meanwhile.
    private var committedBeforePause: Index = 0
    /// Set while committed entries wait to be applied, which other members may have done already.
    private var backlog: Backlog?

    /// The default takes 4 MiB, and spans a day of uninterrupted writes.
    public init(capacity: Int = 1 << 17) { self.capacity = capacity }

    /// Call it after each turn.
    public mutating func note(_ replica: borrowing Replica, at moment: Archiver.Moment) {
        let wallMs = readClock(at: moment)
        guard !replica.isWarmingUp else { return }
        let (applied, isLeader) = (replica.appliedIndex, replica.role == .leader)
        if isCommitting, !isLeader, let resumedMs = witness.resumedMs {
            // It was replaced during a pause, and its successor may have committed these entries first.
            for place in count(while: { $0.wallMs < resumedMs })..<marks.count {
                marks[place].earliestMs = min(marks[place].earliestMs, witness.currentMs)
            }
        }
        if wallMs > nextTurnDueMs { committedBeforePause = committedAtLastTurn }
        committedAtLastTurn = replica.knownCommit
        // A lone member sends no heartbeats, so its turns may be far apart.
        nextTurnDueMs = replica.memberCount > 1 ? wallMs + replica.electionTimeout.lowerBound.milliseconds : .max
        let next = (marks.last?.index ?? 0).next
        let isPrompt = next > committedBeforePause && wallMs <= backlog?.dueMs ?? .max
        let isOwn = isLeader && isPrompt && replica.term(at: next) == replica.term
        let isOnTime = isOwn || wallMs <= witness.currentMs + CommitWitness.toleranceMs || replica.limits.sabotage == .lateEntriesOnTime
        note(applied: applied, revision: replica.revision, wallMs: wallMs, earliestMs: isOnTime ? .max : witness.currentMs)
        witness.note(replica, wallMs: wallMs)
        isCommitting = isLeader && replica.term(at: applied) == replica.term
        noteBacklog(replica, wallMs: wallMs)
    }

    /// Returns the steady time.
    mutating func readClock(at moment: Archiver.Moment) -> UInt64 {
        let steadyMs = clock.read(moment, applied: marks.last)
        if let forgotten = clock.trim(), marks.first?.index ?? .last <= forgotten {
            marks.removeFirst(count { $0.index <= forgotten })
            if !marks.isEmpty { marks[0].earliestMs = 0 }
        }
        return steadyMs
    }

    private mutating func noteBacklog(_ replica: borrowing Replica, wallMs: UInt64) {
        // A removed member may have applied the entries before its removal.
        let isShared = replica.memberCount > 1 || replica.appliedIndex < replica.configurationIndex
        guard isShared, replica.appliedIndex < replica.knownCommit, replica.limits.sabotage != .slowLeaderOnTime else {
            backlog = nil
            return
        }
        guard replica.appliedIndex >= backlog?.through ?? 0 else { return }
        let dueMs = (backlog?.notedMs ?? wallMs) + replica.electionTimeout.lowerBound.milliseconds
        backlog = Backlog(through: replica.knownCommit, notedMs: wallMs, dueMs: dueMs)
    }

    mutating func note(applied index: Index, revision: UInt64, wallMs: UInt64, earliestMs: UInt64 = .max) {
        guard index > marks.last?.index ?? 0 else { return }
        var mark = Mark(index: index, revision: revision, wallMs: wallMs, earliestMs: earliestMs)
        while let last = marks.last, last.wallMs / Self.resolutionMs >= wallMs / Self.resolutionMs {
            // A late mark stays apart, so that it does not put a write that is on time in doubt.
            if last.earliestMs < earliestMs, earliestMs == .max, last.wallMs <= wallMs { break }
            marks.removeLast()
            // A clock that was set back by less than a step has put the mark in the future, so the time of its entries is unknown.
            let isUndated = last.wallMs > wallMs + CommitWitness.toleranceMs
            mark.earliestMs = min(mark.earliestMs, last.earliestMs, isUndated ? marks.last?.wallMs ?? 0 : .max)
        }
        if marks.count >= capacity { thin() }
        marks.append(mark)
    }

    /// The cluster's revision at that time. Nil if this member has forgotten the time or may have been behind then, or if its clock
    /// has skipped the time or shown it at different revisions.
    public func revision(at wallMs: UInt64, asked moment: Archiver.Moment) -> UInt64? {
        var clock = clock
        let nowMs = clock.read(moment, applied: marks.last)
        // The client's clock may be a little ahead.
        let times = clock.steadyTimes(of: wallMs, through: nowMs.shifted(by: ClockPeriod.skewMs))
        let revisions = times.map { revision(at: $0, nowMs: nowMs) }
        return revisions.allSatisfy { $0 == revisions[0] } ? revisions.first ?? nil : nil
    }

    /// The same in steady time.
    func revision(at wallMs: UInt64, nowMs: UInt64) -> UInt64? {
        // After a pause, requests are read before the turn in which the witness notices it.
        let mayBeDeposed = witness.mayBeDeposed || isCommitting && nowMs > nextTurnDueMs
        guard !mayBeDeposed || wallMs <= witness.currentMs else { return nil }
        guard let revision = mark(before: count { $0.wallMs <= wallMs })?.revision else { return nil }
        let next = count { $0.revision <= revision }
        let currentMs = isCommitting ? backlog?.dueMs ?? .max : witness.currentMs + CommitWitness.toleranceMs
        let knownMs = next < marks.count ? marks[next].earliestMs : currentMs
        return wallMs <= knownMs ? revision : nil
    }

    /// When the entry was committed. Nil if this member has not applied it yet, applied it late, or has forgotten the time.
    public func commitMs(of index: Index) -> UInt64? {
        guard index > marks.first?.index ?? .last, let mark = mark(covering: index), mark.earliestMs == .max else { return nil }
        return clock.wallMs(mark.wallMs, of: index)
    }

    /// By when the entry had been applied.
    func wallMs(of index: Index) -> UInt64? { mark(covering: index).map { clock.wallMs($0.wallMs, of: index) } }

    /// For how long the entry has been applied, at the least.
    func ageMs(of index: Index, at now: Instant) -> UInt64 {
        mark(covering: index).map { UInt64(clamping: clock.steadyMs(at: now).minus($0.wallMs)) } ?? 0
    }

    /// The last entry that has been applied for that long.
    func lastIndex(olderThan age: Interval, at now: Instant) -> Index {
        let nowMs = clock.steadyMs(at: now)
        return mark(before: count { $0.wallMs + age.milliseconds <= nowMs })?.index ?? 0
    }

    /// The steps of the wall clock that a leader must record before it stores a time for an entry after `end`, or an idle mark.
    func steps(from end: ArchivePoint, term: Term, after number: UInt64) -> [ClockStep] {
        // Another term's entry was dated by another process, so a step that follows it divides none of this leader's times.
        let first = end.term == term ? end.index : end.index.next
        return clock.steps.indices.filter { clock.steps[$0].number > number && clock.steps[$0].applied.index >= first }.map { place in
            let step = clock.steps[place]
            let sinceMs = max(step.applied.wallMs, place > 0 ? clock.steps[place - 1].between.lowerBound : 0)
            return ClockStep(
                index: step.applied.index, term: term, number: step.number, revision: step.applied.revision,
                sinceMs: sinceMs.shifted(by: step.shiftBeforeMs), fromMs: step.between.upperBound.shifted(by: step.shiftBeforeMs),
                toMs: step.between.lowerBound.shifted(by: step.shiftAfterMs))
        }
    }

    func marks(after: Index, through: Index) -> ArraySlice<Mark> { marks[count { $0.index <= after }..<count { $0.index <= through }] }

    /// The last stamp is that of `through`.
    func stamps(after: Index, through: Index, now: Instant) -> [Segment.Stamp] {
        func stamp(_ index: Index, _ steadyMs: UInt64, earliestMs: UInt64?) -> Segment.Stamp {
            .init(index: index, wallMs: clock.wallMs(steadyMs, of: index), earliestMs: earliestMs.map { clock.wallMs($0, of: index) })
        }
        let last = mark(covering: through) ?? Mark(index: through, revision: 0, wallMs: clock.steadyMs(at: now), earliestMs: 0)
        return marks(after: after, through: through.previous).map {
            stamp($0.index, $0.wallMs, earliestMs: $0.earliestMs < $0.wallMs ? $0.earliestMs : nil)
        } + [stamp(through, last.wallMs, earliestMs: min(last.earliestMs, last.wallMs))]
    }

    private func mark(covering index: Index) -> Mark? { marks[count { $0.index < index }...].first }

    private func mark(before place: Int) -> Mark? { place > 0 ? marks[place - 1] : nil }

    private func count(while isEarly: (Mark) -> Bool) -> Int {
        var (low, high) = (0, marks.count)
        while low < high {
            let middle = (low + high) / 2
            if isEarly(marks[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// All but the newest eighth keep one mark for each second. If that frees too little, the oldest go.
    private mutating func thin() {
        let recent = marks.count - capacity / 8
        var (kept, earliestMs) = ([Mark](), UInt64.max)
        for (place, var mark) in marks.enumerated() {
            earliestMs = min(earliestMs, mark.earliestMs)
            guard place >= recent || mark.wallMs / 1_000 != marks[place + 1].wallMs / 1_000 else { continue }
            mark.earliestMs = exchange(&earliestMs, with: .max)
            kept.append(mark)
        }
        marks = kept.suffix(capacity / 8 * 7)
        if marks.count < kept.count { marks[0].earliestMs = 0 }
    }
}
