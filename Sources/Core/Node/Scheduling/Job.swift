import Admission
import Base
import Consensus
import Keyspace
import Replica

/// A request that waits, holds capacity of a lane, or may be retried. A plain read or write that starts at once has no job.
final class Job {
    let request: Request
    let arrival: Instant
    var write: CostlyWrite?
    /// Where it last waited.
    var place: Scheduler.Place?
    /// Released when the request is answered; for a slot, when its work has ended.
    var held: (lane: Lane, cost: Int)?
    var isCancelled = false
    /// Its time in all lanes so far.
    var queued = Interval.zero
    /// The replica has handed it back until a turn has time for it. A write then carries its allowance already.
    var postponed: Postponed?

    final class Postponed {
        let request: Request
        init(_ request: Request) { self.request = request }
    }

    init(_ request: Request, write: CostlyWrite? = nil, arrival: Instant) {
        (self.request, self.write, self.arrival) = (request, write, arrival)
    }
}

extension Request {
    var isOfSystem: Bool {
        switch body {
        // The replica bounds these, and an operator needs them most under overload.
        case .changeMembers, .transferLeadership: true
        default: caller == .member && flow == .member && !isUrgent
        }
    }

    var isOfLiveness: Bool { if case .lease(.keepAlive, _) = body { true } else { isUrgent } }

    var isRead: Bool {
        switch body {
        case .read, .freeze: true
        default: false
        }
    }

    var needsLeader: Bool {
        switch body {
        case .read(_, .local), .freeze(.local, _), .log, .slot: false
        default: true
        }
    }

    var session: Scheduler.Session? {
        guard case .propose(let proposal, _) = body, proposal.sessionID != 0 else { return nil }
        return Scheduler.Session(proposal.sessionID, of: caller)
    }
}
