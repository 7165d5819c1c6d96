import Base

/// How much work one entry may cause, in the unit of `Keyspace.work` (docs/internals/decisions/keyspace.md). An entry that would cost more
/// changes nothing, and its session does not remember it.
///
/// Every member must fail the same entries. So only what follows from the log is charged, and another price needs another feature level.
struct Allowance {
    private let granted: Int
    private var spent = 0

    /// Nil: there is no limit.
    init(_ granted: Int?) { self.granted = granted ?? .max }

    var isLimited: Bool { granted < .max }
    var left: Int { granted - spent }

    mutating func charge(_ work: Int) throws(OperationFailure) {
        try require(work)
        spent += work
    }

    /// Each member copies a result that a session remembers, and one member encodes it.
    mutating func charge(for result: OperationResult) throws(OperationFailure) {
        if isLimited { try charge(result.work + result.size / Keyspace.copiedBytesPerWork) }
    }

    /// To be called before work that is charged only when it is done.
    func require(_ work: Int) throws(OperationFailure) {
        guard work <= left else { throw OperationFailure(operation: 0, reason: .overAllowance(needed: UInt64(spent + work))) }
    }
}

extension Command {
    /// Whether a short write can cost much, again and again. Its cost then depends on entries that may not be applied yet.
    public func needsAllowance(inSession: Bool) -> Bool {
        switch self {
        case .single(.transact(let transaction)), .transaction(let transaction): transaction.needsAllowance
        case .single(.deleteRange(.span, _)): true
        case .single(.put(let put)) where put.value == nil: put.wantsBefore
        // A value is deleted or replaced once, but a session returns it to each repeat.
        case .single(let operation): inSession && operation.valuesReturned > 0
        }
    }

    public var deletesRanges: Bool { !asOperation.ranges(.deletes).isEmpty }
    public var readsPast: Bool { asOperation.readsPast }

    public var asOperation: Operation {
        switch self {
        case .single(let operation): operation
        case .transaction(let transaction): .transact(transaction)
        }
    }
}

extension Transaction {
    fileprivate var needsAllowance: Bool {
        conditions.contains { $0.keys.only == nil } || operations.contains(where: \.needsAllowance)
            || otherwise.contains(where: \.needsAllowance)
    }
}

extension Operation {
    fileprivate var readsPast: Bool {
        switch self {
        case .past: true
        case .range(let query): query.revision > 0
        case .transact(let inner): inner.operations.contains(where: \.readsPast) || inner.otherwise.contains(where: \.readsPast)
        default: false
        }
    }

    fileprivate var needsAllowance: Bool {
        switch self {
        case .ping, .set, .setLeased, .strlen, .increment, .queue: false
        case .put(let put): put.wantsBefore
        case .deleteRange(let keys, let wantsBefore): wantsBefore || keys.only == nil
        case .transact(let inner): inner.needsAllowance
        // A transaction that fails after an append has copied the value in vain, and may do so again.
        case .append, .appendItem: true
        case .get, .delete, .keys, .past, .range: true
        }
    }
}

extension Outcome {
    /// The least that the entry would have cost, if it failed for its allowance.
    public var neededAllowance: Int? {
        guard case .failed(let failure) = result, case .overAllowance(let needed) = failure.reason else { return nil }
        return Int(clamping: needed)
    }

    /// Whether the command failed at one of its `Ceilings`.
    public var isOverCeiling: Bool { if case .failed(let failure) = result { failure.isTooMuch } else { false } }
}
