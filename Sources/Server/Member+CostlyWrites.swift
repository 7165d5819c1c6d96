import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Node
import Replica

/// A write that waits in `Member.costlyWrites` before it enters the log (docs/decisions/allowances.md). It takes places there for its
/// `Keyspace.work`, until it is answered.
struct CostlyWrite {
    /// From so much work on a write is costly: a transaction of four writes. Cheaper ones may fill all of `ReplicaLimits.maxRequests`.
    static let leastWork = 100
    /// The most places of a small write: see `line`.
    private static let mostSmallWork = 2_000
    /// A write with so much work may cost whatever the ceilings of a command allow.
    static let mostWork = 400_000
    static let workOfMember = 2 * mostWork
    static let workPerTurn = 100_000
    /// A key of the past was measured to cost five times what an allowance is charged for it.
    static let weightOfPast = 5

    let body: Request.Body
    /// Asked when the write's turn has come. Nil for a cheap write that only waits behind the costly ones of its session.
    var estimate: (() -> Int)?
    var session: CallQueue.Session?
    var needsAllowance = false
    /// It becomes a `LongEntry` where it would otherwise fail at a ceiling: deletions of ranges, and the transactions of etcd's clients.
    var mayRunLong = false
    /// Places for each unit of work.
    var weight = 1
    /// Grows after each attempt whose allowance was too small.
    var workAtLeast = leastWork

    var ticket: CallQueue.Ticket { CallQueue.Ticket(places: countPlaces, session: session) }

    /// Small writes have a line of their own. Otherwise they would wait behind all large writes of their connection.
    func line(of client: CallQueue.Client) -> CallQueue.Client {
        countPlaces() > Self.mostSmallWork ? client : CallQueue.Client(party: client.party, connection: client.connection + " small")
    }

    /// A write with an allowance gets twice its estimate, since the store may grow before the write is applied.
    private func countPlaces() -> Int {
        guard let estimate = estimate?() else { return 0 }
        // Comparing a value costs as much as sending it.
        let work = needsAllowance ? 2 * (estimate + body.size / Keyspace.bytesPerWork) : estimate
        return min(max(work, workAtLeast), Self.mostWork) * weight
    }

    /// The same write after an attempt with `allowance` would have cost at least `needed`. The fifth attempt has `mostWork`.
    func retry(after allowance: Int, needed: Int) -> CostlyWrite {
        var write = self
        write.workAtLeast = max(8 * allowance, 2 * min(needed, Self.mostWork))
        return write
    }
}

extension Member {
    /// Leaving a lock waits for its turn only when the lock's queue is this long.
    private static let longLockQueue = 10_000

    /// `command`: of a write that may be costly.
    func ask(write body: Request.Body, _ command: Command? = nil, by call: ServerCall, for waiter: PendingCalls.Waiter) {
        guard var write = costlyWrite(body, command, of: call.caller) else { return ask(body, by: call, for: waiter) }
        if case .etcdWrite = waiter { write.mayRunLong = true }
        if case .transaction(let transaction) = command { call.noteDecodedRequest(bytes: transaction.stepBytes) }
        enqueue(write, by: call, for: waiter)
    }

    /// Takes a waiter's key out of a lock's queue. If that write is late, the absent waiter gets the lock. So it waits only when it is
    /// very costly, and the member then takes turns like a user.
    func ask(asMember command: Command, by call: LocalCall, deadline: Instant) {
        let body = Request.Body.write(command.encode(), session: 0, sequence: 0)
        let send: Send = { [self] in _ = ask($0, deadline: min(deadline, $1), as: .member, for: $2) }
        guard estimate(command) >= Self.longLockQueue, !isStopping else { return send(body, deadline, .local(call)) }
        let write = CostlyWrite(body: body, estimate: { [self] in estimate(command) })
        let work = work(of: write, for: .local(call), send: send, again: nil)
        costlyWrites.enter(call, of: .init(party: .user(.member), connection: ""), with: write.ticket, work: work)
    }

    /// Nil when the write need not wait. A cheap write waits behind the costly ones of its session. Otherwise it would move the
    /// session's window past them.
    func costlyWrite(_ body: Request.Body, _ command: Command?, of caller: @autoclosure () -> Caller) -> CostlyWrite? {
        let session = body.sessionID.map { CallQueue.Session(id: $0, caller: caller()) }
        let judging = node.replica.isAuthOn ? node.replica.work(ofJudgingLeasesIn: body, to: caller()) : 0
        if let lease = body.revokedLease {
            return CostlyWrite(body: body, estimate: { [self] in judging + node.replica.work(ofRevoking: lease) })
        }
        let command = command ?? body.commandReturningValues
        let needsAllowance = command?.needsAllowance(inSession: session != nil) ?? false
        func expectedWork() -> Int { judging + (command.map(estimate) ?? 0) }
        if needsAllowance || expectedWork() >= CostlyWrite.leastWork {
            let weight = command?.readsPast == true ? CostlyWrite.weightOfPast : 1
            return CostlyWrite(
                body: body, estimate: expectedWork, session: session, needsAllowance: needsAllowance,
                mayRunLong: command?.deletesRanges == true, weight: weight)
        }
        return costlyWrites.holdsCall(of: session) ? CostlyWrite(body: body, session: session) : nil
    }

    private func enqueue(_ write: CostlyWrite, by call: ServerCall, for waiter: PendingCalls.Waiter) {
        var refusal = Failure.tooManyWaiting
        // The call may repeat a write that was applied.
        if write.session != nil { refusal.notApplied = false }
        let send: Send = { [self] in ask($0, by: call, sendBy: $1, for: $2) }
        let work = work(of: write, for: waiter, send: send) { [self] in enqueue($0, by: call, for: waiter) }
        costlyWrites.enter(call, of: write.line(of: client(of: call)), with: write.ticket, refusal: refusal, work: work)
    }

    func enqueue(_ write: CostlyWrite, by call: LocalCall, of visit: Visit?, deadline: Instant) {
        guard !call.isAnswered else { return }
        let send: Send = { [self] in ask($0, of: visit, deadline: min(deadline, $1), for: $2) }
        let work = work(of: write, for: .local(call), send: send) { [self] in enqueue($0, by: call, of: visit, deadline: deadline) }
        costlyWrites.enter(call, of: write.line(of: client(of: visit)), with: write.ticket, work: work)
    }

    private func estimate(_ command: Command) -> Int { node.replica.work(ofWrite: command, most: CostlyWrite.mostWork) }

    private typealias Send = (Request.Body, _ sendBy: Instant, PendingCalls.Waiter) -> Void

    /// Sends a write when its turn has come. `again` gets the write back if its allowance was too small. It is nil for the member's own
    /// writes, which are sent also while the member stops.
    private func work(
        of write: CostlyWrite, for waiter: PendingCalls.Waiter, send: @escaping Send, again: ((CostlyWrite) -> Void)?
    ) -> (_ places: Int) -> Void {
        let arrival = loop.now
        return { [self] places in
            if costlyWrites.isClosed, again != nil { return give(Answer(id: RequestID(0), result: .failed(.stopping)), to: waiter) }
            // Time in the queue without a leader counts as waiting for one. Otherwise queued writes would be refused a few at a time.
            let sendBy = leaderlessSince.map { max($0, arrival) + options.replicaLimits.leaderWait } ?? .never
            let allowance = places / write.weight
            let level = node.replica.featureLevel
            guard let again, write.needsAllowance, allowance < CostlyWrite.mostWork || write.mayRunLong, level >= .allowances else {
                return send(write.body, sendBy, .queued(costlyWrites, waiter, places: places))
            }
            let isLast = allowance >= CostlyWrite.mostWork
            let allowed = PendingCalls.Waiter.allowed(waiter) { [self] result in
                guard case .outcome(let outcome) = result else { return result }
                let needsLong = write.mayRunLong && outcome.isOverCeiling
                if needsLong, node.replica.featureLevel < .quotas {
                    return .failed(.needsFinalizing("a deletion or transaction this large"))
                }
                guard !isLast, let needed = needsLong ? CostlyWrite.mostWork : outcome.neededAllowance else { return result }
                again(write.retry(after: allowance, needed: needed))
                return nil
            }
            send(write.body.allowing(isLast ? LongEntry.allowance : allowance), sendBy, .queued(costlyWrites, allowed, places: places))
        }
    }
}

extension Request.Body {
    fileprivate var sessionID: UInt64? {
        if case .propose(let proposal, _) = self, proposal.sessionID != 0 { proposal.sessionID } else { nil }
    }

    fileprivate var revokedLease: UInt64? {
        guard case .propose(let proposal, _) = self, proposal.kind == .lease,
            case .revoke(let id) = try? LeaseChange(decoding: proposal.data, version: proposal.version)
        else { return nil }
        return id
    }

    /// A single write comes encoded. It is decoded only if it returns the value that it replaces.
    fileprivate var commandReturningValues: Command? {
        guard case .propose(let proposal, _) = self, proposal.kind == .command,
            Command.valuesReturned(proposal.data, version: proposal.version) > 0
        else { return nil }
        return try? Command(decoding: proposal.data, version: proposal.version)
    }
}
