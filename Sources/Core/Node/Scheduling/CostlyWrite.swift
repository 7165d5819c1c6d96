import Admission
import Base
import Consensus
import Keyspace
import Replica

/// The expected work of a write that may cost much more than its bytes, and its allowance (docs/internals/decisions/keyspace.md).
struct CostlyWrite {
    /// A write with this much work may cost whatever the ceilings of a command allow.
    static let mostWork = 400_000
    static let mostSmallWork = 2_000
    /// An unlock that walks a longer queue than this waits like any large write.
    private static let mostUrgentWork = 10_000
    /// A key of the past was measured to cost five times what an allowance is charged for it.
    private static let weightOfPast = 5

    /// Of the next attempt. It never shrinks.
    private var work = 0
    private var weight = 1
    /// This member chooses the allowance, and retries. A forwarded write brings its allowance with it.
    private var grantsAllowance = false
    private var mayRunLong = false
    private var updatesOneKey = false

    var cost: Int { work * weight }

    /// Returns nil for a cheap write, and for an unreadable one, which the leader refuses.
    init?(_ request: Request, _ proposal: Proposal, on replica: borrowing Replica, _ limits: SchedulerLimits) {
        var (command, given): (Command?, Int?)
        if proposal.kind == .command, !Command.isPlainWrite(proposal.data, version: proposal.version) {
            command = request.command ?? (try? Command(decoding: proposal.data, version: proposal.version))
            given = try? Command.unfold(proposal.data, version: proposal.version).allowance
        }
        if let command {
            weight = command.readsPast ? Self.weightOfPast : 1
            grantsAllowance =
                given == nil && !request.body.isForwarded && request.caller != .member
                && command.needsAllowance(inSession: proposal.sessionID != 0)
            mayRunLong = grantsAllowance && (request.mayRunLong || command.deletesRanges)
        }
        work = min(given ?? (grantsAllowance ? limits.leastWork : 0), Self.mostWork)
        if given == nil { estimate(request, command, on: replica, limits) }
        guard work >= limits.leastWork else { return nil }
        updatesOneKey = weight != Self.weightOfPast && command?.updatesOneKey == true
    }

    /// Called again after a wait, during which the store may have grown.
    mutating func estimate(_ request: Request, _ command: Command?, on replica: borrowing Replica, _ limits: SchedulerLimits) {
        var expected = replica.isAuthOn ? replica.work(ofJudgingLeasesIn: request.body, to: request.caller) : 0
        if let lease = request.body.revokedLease { expected += replica.work(ofRevoking: lease) }
        if let command { expected += replica.work(ofWrite: command, most: Self.mostWork) }
        // Comparing a value costs as much as sending it.
        if grantsAllowance { expected = (expected + request.size / Keyspace.bytesPerWork) * limits.allowancePercent / 100 }
        work = min(max(work, expected), Self.mostWork)
    }

    /// Returns nil if the write need not wait for room in the log.
    func lane(bytes: Int, isUrgent: Bool) -> Lane? {
        if isUrgent, cost < Self.mostUrgentWork { return nil }
        // It may return a value about as large as the one it carries. So the limit on bytes in flight bounds its work, as for a put.
        if updatesOneKey, cost <= 256 + bytes / 16 { return nil }
        return cost <= Self.mostSmallWork ? .smallWrites : .largeWrites
    }

    func allowance(at level: FeatureLevel) -> Int? {
        guard grantsAllowance, level >= .allowances else { return nil }
        return work < Self.mostWork ? work : mayRunLong ? LongEntry.allowance : nil
    }

    /// The client's answer after an attempt; nil if the write is to be proposed again. The fifth attempt has `mostWork`.
    mutating func answer(after result: Answer.Result, at level: FeatureLevel) -> Answer.Result? {
        guard allowance(at: level) != nil, case .outcome(let outcome) = result else { return result }
        let needsLong = mayRunLong && outcome.isOverCeiling
        if needsLong, level < .quotas { return .failed(.needsFinalizing("a deletion or transaction this large")) }
        guard work < Self.mostWork, let needed = needsLong ? Self.mostWork : outcome.neededAllowance else { return result }
        work = min(max(8 * work, 2 * min(needed, Self.mostWork)), Self.mostWork)
        return nil
    }
}

extension Command {
    /// Whether it compares, writes and else reads a single key, as each update by Kubernetes does.
    fileprivate var updatesOneKey: Bool {
        guard case .transaction(let transaction) = self, transaction.operations.count == 1, transaction.conditions.count <= 1,
            transaction.otherwise.count <= 1, let key = transaction.operations[0].key
        else { return false }
        return transaction.conditions.allSatisfy { $0.keys.only == key } && transaction.otherwise.allSatisfy { $0.key == key }
    }
}

extension Request.Body {
    fileprivate var revokedLease: UInt64? {
        guard case .propose(let proposal, _) = self, proposal.kind == .lease,
            case .revoke(let id) = try? LeaseChange(decoding: proposal.data, version: proposal.version)
        else { return nil }
        return id
    }
}
