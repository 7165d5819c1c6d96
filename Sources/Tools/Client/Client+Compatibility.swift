// Keeps programs compiling that were written for the first release of this library. Tests/consumers/client is such a program.

import Base
import Consensus
import GRPC
import Keyspace
import Wire

@_exported import typealias ClientCompat.DetailedResult
// A scoped import takes precedence over Keyspace's type of the same name, also in programs that import both modules.
@_exported import enum ClientCompat.OperationResult

/// The response to a transaction without conditions.
public struct TransactionAnswer: Sendable, Equatable {
    /// One result for each operation, in order.
    public var results: [OperationResult]
    /// The store's revision after the transaction.
    public var revision: UInt64

    public init(results: [OperationResult], revision: UInt64) {
        self.results = results
        self.revision = revision
    }
}

// These overloads are disfavored so that code in this package gets the ones that return detailed results.
extension Client {
    /// Runs one basic operation, and returns the store's revision after a write.
    @_disfavoredOverload
    public func perform(
        _ operation: Operation, _ consistency: Wire.Consistency = .linearizable
    ) async throws(ClientError) -> (result: OperationResult, revision: UInt64) {
        try requireBasic(operation)
        let (result, revision): (DetailedResult, UInt64) = try await perform(operation, consistency)
        return (try basic(result), revision)
    }

    /// Runs one basic operation other than `keys` at one member, without retries or a session.
    @_disfavoredOverload
    public func perform(
        _ operation: Operation, _ consistency: Wire.Consistency = .linearizable, at member: Endpoint
    ) async throws(ClientError) -> OperationResult {
        try requireBasic(operation)
        return try basic(await perform(operation, consistency, at: member))
    }

    /// Runs a `get` or `strlen` on any member's local state, and reports how stale that state may be.
    @_disfavoredOverload
    public func local(_ operation: Operation) async throws(ClientError) -> (result: OperationResult, age: Wire.ResponseHeader?) {
        try requireBasic(operation)
        let (result, age): (DetailedResult, Wire.ResponseHeader?) = try await local(operation)
        return (try basic(result), age)
    }

    /// Runs basic operations atomically.
    @_disfavoredOverload
    public func transact(_ operations: [Operation]) async throws(ClientError) -> TransactionAnswer {
        for operation in operations { try requireBasic(operation) }
        let answer = try await transact(Transaction(operations))
        return TransactionAnswer(results: try answer.results.map(basic), revision: answer.revision)
    }

    private func basic(_ result: DetailedResult) throws(ClientError) -> OperationResult {
        guard let result = OperationResult(result) else { throw unexpected }
        return result
    }

    /// Rejects an operation before it is sent if `OperationResult` could not hold its result.
    private func requireBasic(_ operation: Operation) throws(ClientError) {
        switch operation {
        case .ping, .get, .set, .setLeased, .strlen, .delete, .append, .appendItem, .keys: break
        case .past(_, let read): try requireBasic(read)
        case .transact, .range, .deleteRange, .put:
            throw ClientError(.rejected(Status(.invalidArgument, "use transact(if:then:) for ranges, puts and nested transactions")))
        }
    }
}

// A defaulted parameter keeps calls compiling, but protocol conformances and method references need the exact signature.
extension Client {
    @_disfavoredOverload
    public func get(_ key: Bytes, consistency: Wire.Consistency) async throws(ClientError) -> (value: Value?, revision: UInt64) {
        try await get(key, at: 0, consistency: consistency)
    }

    @_disfavoredOverload
    public func strlen(_ key: Bytes, consistency: Wire.Consistency) async throws(ClientError) -> UInt64 {
        try await strlen(key, at: 0, consistency: consistency)
    }

    @_disfavoredOverload
    public func keys(prefix: Bytes, startAfter: Bytes, limit: UInt64, consistency: Wire.Consistency) async throws(ClientError) -> [Bytes] {
        try await keys(prefix: prefix, startAfter: startAfter, limit: limit, at: 0, consistency: consistency)
    }

    @_disfavoredOverload
    public func eachKey(
        prefix: Bytes = Bytes(), startAfter: Bytes = Bytes(), limit: UInt64 = 0, consistency: Wire.Consistency = .linearizable,
        _ body: @Sendable ([Bytes]) async -> Bool
    ) async throws(ClientError) {
        try await eachKey(prefix: prefix, startAfter: startAfter, limit: limit, at: 0, consistency: consistency, body)
    }

    @_disfavoredOverload
    public func removeServer(name: String) async throws(ClientError) -> Wire.ChangeResponse {
        try await removeServer(name: name, isForced: false)
    }
}

/// The transaction in a log record used to be an array of operations.
extension Transaction: RandomAccessCollection {
    public var startIndex: Int { operations.startIndex }
    public var endIndex: Int { operations.endIndex }
    public subscript(position: Int) -> Operation { operations[position] }
}

extension Wire {
    public typealias LoggedConfiguration = PlacedConfiguration
}

extension PlacedConfiguration {
    public init(_ configuration: Configuration, index: Index = 0) { self.init(index: index, configuration: configuration) }
}
