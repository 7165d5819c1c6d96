import Base
import Keyspace

/// What a transaction brought.
public struct TransactionAnswer: Sendable, Equatable {
    /// Whether its conditions held, or there was none.
    public var succeeded: Bool
    /// One for each operation of the branch that was done, in order.
    public var results: [OperationResult]
    /// The store's revision after it.
    public var revision: UInt64

    public init(succeeded: Bool = true, results: [OperationResult], revision: UInt64) {
        self.succeeded = succeeded
        self.results = results
        self.revision = revision
    }
}

/// What became of a write that had a condition.
public enum ConditionalWrite: Sendable, Equatable {
    /// The store's revision with the write in it.
    case written(revision: UInt64)
    /// Nothing was written. What the key has instead, and the revision that last changed it; nil and 0 when there is no such key.
    case refused(value: Value?, revision: UInt64)
}

extension Client {
    /// All of its operations, as one entry of the log, or none.
    package func transact(_ transaction: Transaction) async throws(ClientError) -> TransactionAnswer {
        let (result, revision) = try await perform(.transact(transaction))
        guard case .transaction(let results, let succeeded) = result,
            results.count == (succeeded ? transaction.operations : transaction.otherwise).count
        else { throw unexpected }
        return TransactionAnswer(succeeded: succeeded, results: results, revision: revision)
    }

    /// Does `operations` when all conditions hold, and else what is to be done otherwise; as one entry of the log, with nothing in
    /// between.
    public func transact(
        if conditions: [Condition], then operations: [Operation], otherwise: [Operation] = []
    ) async throws(ClientError) -> TransactionAnswer {
        try await transact(Transaction(if: conditions, operations, otherwise: otherwise))
    }

    /// Writes only when `revision` is still the one that last changed the key; 0: when there is no such key. With the revision that
    /// `get` told, nobody's change in between is lost.
    public func set(_ key: Bytes, _ value: Value, ifRevision revision: UInt64, lease: KeyLease? = nil) async throws(ClientError)
        -> ConditionalWrite
    {
        let answer = try await transact(
            if: [Condition(.key(key), .equal, .modified(revision))], then: [.setting(key, to: value, lease)],
            otherwise: [.get(key: key)])
        switch answer.results.first {
        case .set?: return .written(revision: answer.revision)
        case .value(let value, let revision, _, _, _)?: return .refused(value: value, revision: revision)
        default: throw unexpected
        }
    }
}
