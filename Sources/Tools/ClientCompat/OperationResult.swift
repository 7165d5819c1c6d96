import Base

// Scoped imports, so that `Keyspace` below names the module and not the type.
import enum Keyspace.OperationResult
import enum Keyspace.Value

/// The result of any operation, including key metadata, ranges and nested transactions.
public typealias DetailedResult = Keyspace.OperationResult

/// The result of a basic operation. Programs switch over this type exhaustively, so its cases must never change.
public enum OperationResult: Hashable, Sendable {
    case pong
    /// The key's value and the revision that last changed it; nil and 0 for a missing key.
    case value(Value?, revision: UInt64)
    case set
    /// Bytes of data, items of a list, or 0 for a missing key.
    case length(UInt64)
    case deleted(previous: Value?)
    case appended(length: UInt64)
    case keys([Bytes])

    package init?(_ result: DetailedResult) {
        switch result {
        case .pong: self = .pong
        case .value(let value, let revision, _, _, _): self = .value(value, revision: revision)
        case .set: self = .set
        case .length(let length): self = .length(length)
        case .deleted(let previous): self = .deleted(previous: previous)
        case .appended(let length): self = .appended(length: length)
        case .keys(let keys): self = .keys(keys)
        case .transaction, .range, .rangeDeleted, .put: return nil
        }
    }
}
