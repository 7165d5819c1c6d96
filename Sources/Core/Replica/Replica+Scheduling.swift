public import Admission
public import Base
import Consensus
public import Keyspace

// The replica's side of the scheduler. A request for which a turn has no time leaves in `ReplicaEffects.postponed`, and comes back
// through `resume` or `forget`.
extension Replica {
    /// Decoding this many bytes of a command takes about as long as one lookup.
    private static let decodedBytesPerWork = 8

    /// Requests taken and neither answered nor postponed, and the bytes of their commands.
    public var inFlight: (count: Int, bytes: Int) { (requestCount, requestBytes) }

    /// Must precede each `step`. Without an argument, the step gets all of `ReplicaLimits.workPerTurn`.
    public mutating func renewBudget(_ left: TurnBudget? = nil) { budget = left ?? TurnBudget(each: limits.workPerTurn) }

    /// Continues a postponed request, whatever it costs. Returns that cost.
    public mutating func resume(_ request: Request, from lane: Lane, at now: Instant, into effects: inout ReplicaEffects) -> Int {
        let unlimited = TurnBudget(each: .max / 8)
        (self.now, budget) = (max(self.now, now), unlimited)
        requestCount += 1
        requestBytes += request.body.size
        switch request.body {
        case .propose(let proposal, _):
            forget(postponed: request)
            dispatchWrite(request, proposal, min(request.deadline, now + limits.leaderWait), hasWaited: true, into: &effects)
            budget.judging -= limits.simpleLookups + request.body.size / Self.decodedBytesPerWork
        case .read(_, .local), .freeze(.local, _): answerRead(request, age: age, into: &effects)
        default: answerRead(request, into: &effects)
        }
        return max(unlimited.total - budget.total, lane == .longReads ? limits.leastWorkOfLongRead : 1)
    }

    public mutating func forget(postponed request: Request) {
        guard case .propose(let proposal, _) = request.body, let count = postponedSessions[proposal.sessionID] else { return }
        postponedSessions[proposal.sessionID] = count > 1 ? count - 1 : nil
    }

    /// Nil while authentication is off, and for a caller that is no user.
    public func user(of caller: Caller) -> Caller? {
        isAuthOn && caller != .member && keyspace.refusal(of: .signedIn, to: caller) == nil ? keyspace.auth.userID(of: caller) : nil
    }

    public func work(ofRevoking lease: UInt64) -> Int { keyspace.work(ofRevoking: lease) }
    public func work(ofWrite command: Command, most: Int) -> Int { keyspace.work(ofWrite: command, most: most) }
}
