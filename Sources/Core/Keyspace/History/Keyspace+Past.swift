import Base

/// What can be read of the past.
public struct HistoryStatus: Sendable, Equatable {
    /// The earliest revision that can be read: what was before is compacted.
    public var compacted: UInt64 = 0
    public var limits = HistoryLimits()
    /// What is kept of it, as it counts against the limit.
    public var bytes: UInt64 = 0

    public init() {}

    init(_ contents: KeyspaceContents) {
        compacted = contents.earliest
        limits = contents.history.limits
        bytes = UInt64(contents.history.cost)
    }
}

extension Keyspace {
    public var historyStatus: HistoryStatus { HistoryStatus(contents) }
}

extension FrozenKeyspace {
    /// Why the store cannot be read as it was at `revision` (0: as it is); nil when it can.
    public func refusal(at revision: UInt64) -> Failure? {
        guard revision > 0, let reason = contents.objection(to: revision) else { return nil }
        return OperationFailure(operation: 0, reason: reason).refusal(inTransaction: false)
    }
}

extension KeyspaceContents {
    /// The earliest revision that can be read.
    var earliest: UInt64 { history.isOn ? history.compacted : revision }

    /// Why nothing can be read as of a revision; nil when it can.
    func objection(to revision: UInt64) -> OperationFailure.Reason? {
        if revision > self.revision { return .revisionAhead(newest: self.revision) }
        return revision < earliest ? .revisionCompacted(earliest: earliest) : nil
    }

    /// Answers a get, a strlen or keys as of a revision. `budget`: how many more keys it may look at; it gets smaller by those that
    /// it did look at, which are the same in every member if `isLogged`. `rebuilt` grows by the bytes that it rebuilds.
    func read(
        _ operation: Operation, asOf revision: UInt64, at number: Int, tellsHistory: Bool, isLogged: Bool, _ budget: inout Int,
        rebuilt: inout Int
    ) throws(OperationFailure) -> OperationResult {
        if let reason = objection(to: revision) { throw OperationFailure(operation: number, reason: reason) }
        budget -= Condition.pastCost
        guard budget >= 0 else { throw OperationFailure(operation: number, reason: .looksTooMuch) }
        switch operation {
        case .get(let key):
            let found = pastRecord(for: key, at: revision)
            rebuilt += found?.deferred?.cost ?? 0
            return .value(found?.rebuilt(), tellsHistory)
        case .strlen(let key): return .length(pastRecord(for: key, at: revision)?.length ?? 0)
        case .keys(let prefix, let startAfter, let limit):
            var scan = KeyScan(.prefix(prefix), startAfter: startAfter, limit: limit, at: revision)
            scan.isLogged = isLogged
            let keys = scan.nextKeys(in: self, maxKeys: Outcome.keysCeiling, maxBytes: Outcome.resultCeiling, &budget)
            guard scan.isFinished else { throw OperationFailure(operation: number, reason: budget > 0 ? .resultTooLarge : .looksTooMuch) }
            return .keys(keys)
        default: preconditionFailure("only what `hasPast` is read as of a revision")
        }
    }
}

extension OperationResult {
    /// The answer to a get. `tellsHistory`: see `KeyspaceContents.read`.
    static func value(_ record: Record?, _ tellsHistory: Bool) -> OperationResult {
        guard let record else { return .value(nil, revision: 0) }
        guard tellsHistory else { return .value(record.value, revision: record.modified) }
        return .value(record.value, revision: record.modified, created: record.created, version: record.version, lease: record.lease)
    }
}
