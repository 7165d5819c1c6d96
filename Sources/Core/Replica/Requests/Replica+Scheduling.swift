import Admission
import Base
import Keyspace

// The replica's side of the scheduler. A request for which a turn has no time leaves in `ReplicaEffects.postponed`, and comes back
// through `resume` or `forget`.
extension Replica {
    /// Decoding this many bytes of a command takes about as long as one lookup.
    private static let decodedBytesPerWork = 8

    /// Requests taken and neither answered nor postponed, and the bytes of their commands.
    public var inFlight: (count: Int, bytes: Int) { (core.requestCount, core.requestBytes) }
    /// Must precede each `step`. Without an argument, the step gets all of `ReplicaLimits.workPerTurn`.
    public mutating func renewBudget(_ left: TurnBudget? = nil) { core.budget = left ?? TurnBudget(each: core.limits.workPerTurn) }

    /// Continues a postponed request, whatever it costs. Returns that cost.
    public mutating func resume(_ request: Request, from lane: Lane, at instant: Instant, into effects: inout ReplicaEffects) -> Int {
        let unlimited = TurnBudget(each: .max / 8)
        (core.now, core.budget) = (max(core.now, instant), unlimited)
        core.requestCount += 1
        core.requestBytes += request.size
        switch request.body {
        case .propose(let proposal, _):
            forget(postponed: request)
            dispatchWrite(request, proposal, min(request.deadline, core.now + core.limits.leaderWait), hasWaited: true, into: &effects)
            core.budget.judging -= core.limits.simpleLookups + request.size / Self.decodedBytesPerWork
        case .read(_, .local), .freeze(.local, _): answerRead(request, age: core.age, into: &effects)
        default: answerRead(request, into: &effects)
        }
        return max(unlimited.total - core.budget.total, lane == .longReads ? core.limits.leastWorkOfLongRead : 1)
    }

    public mutating func forget(postponed request: Request) { writes.endPostponement(of: request) }

    /// Nil while authentication is off, and for a caller that is no user.
    public func user(of caller: Caller) -> Caller? {
        isAuthOn && caller != .member && core.keyspace.refusal(of: .signedIn, to: caller) == nil
            ? core.keyspace.auth.userID(of: caller) : nil
    }

    public func work(ofRevoking lease: UInt64) -> Int { core.keyspace.work(ofRevoking: lease) }
    public func work(ofWrite command: Command, most: Int) -> Int { core.keyspace.work(ofWrite: command, most: most) }
    public mutating func firstAnswer(to body: Request.Body) -> Answer.Result? { core.firstAnswer(to: body) }
}
