import Base
import DequeModule
import EventLoop

/// Times each batch of a leader's entries, from the turn that appends it to the turn that commits it.
struct CommitTimer {
    private(set) var durations = Durations()
    private var term: Term?
    private var appended: Index = 0
    private var batches = Deque<(last: Index, since: Instant)>()

    /// Further batches are not timed.
    static let maxBatches = 1024

    /// `term`: in which this member leads; nil when it does not.
    mutating func turn(leading term: Term?, _ log: (last: Index, committed: Index), at now: Instant) {
        if term != self.term { (self.term, batches) = (term, []) }
        if term != nil, log.last > appended, batches.count < Self.maxBatches { batches.append((log.last, now)) }
        appended = log.last
        while let first = batches.first, first.last <= log.committed { durations.note(now - batches.removeFirst().since) }
    }
}
