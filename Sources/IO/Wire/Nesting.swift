import Base
import Keyspace

/// Finds out how deep transactions stand in one another before protobuf-c unpacks them: it calls itself for each level, without a limit,
/// and a message of 5 MiB could have so many that the stack ends.
enum Nesting {
    /// Throws when more than `Transaction.maxDepth` do. `operations`: the numbers of the message's fields that hold operations, or
    /// results of them; those of TransactRequest, and of TransactResponse, unless others are given.
    static func check(_ message: RawSpan, _ name: String, operations: [UInt64] = inTransaction) throws(Wire.DecodeFailure) {
        if let failure = message.withUnsafeBytes({ failure(in: $0, name, operations, inTransaction, transact, depth: 1) }) { throw failure }
    }

    /// The same of etcd's TxnRequest.
    static func checkEtcd(_ message: RawSpan) throws(Wire.DecodeFailure) {
        if let failure = message.withUnsafeBytes({ failure(in: $0, "TxnRequest", [2, 3], [2, 3], 4, depth: 1) }) { throw failure }
    }

    private static let inTransaction: [UInt64] = [1, 3]
    /// `Operation.transact`, and `OperationResult.transact`.
    private static let transact: UInt64 = 8

    /// `inner`: as `operations`, of transactions within; `transact`: the number of the field that holds one.
    private static func failure(
        in transaction: UnsafeRawBufferPointer, _ name: String, _ operations: [UInt64], _ inner: [UInt64], _ transact: UInt64, depth: Int
    ) -> Wire.DecodeFailure? {
        guard depth <= Transaction.maxDepth else { return .tooDeep }
        var fields = RawFields(rest: transaction)
        while !fields.rest.isEmpty {
            guard let (field, operation) = fields.next() else { return .malformed(name) }
            guard operations.contains(field) else { continue }
            var parts = RawFields(rest: operation)
            while !parts.rest.isEmpty {
                guard let (part, content) = parts.next() else { return .malformed(name) }
                guard part == transact else { continue }
                if let failure = failure(in: content, name, inner, inner, transact, depth: depth + 1) { return failure }
            }
        }
        return nil
    }
}

/// The fields of a message, where they stand.
private struct RawFields {
    var rest: UnsafeRawBufferPointer

    /// The next field's number and, where it has one, its content; nil when there is no field that protobuf-c would read.
    mutating func next() -> (field: UInt64, content: UnsafeRawBufferPointer)? {
        guard let tag = varint() else { return nil }
        let size: UInt64
        switch WireType(rawValue: UInt8(tag & 7)) {
        case .varint:
            guard varint() != nil else { return nil }
            size = 0
        case .fixed64: size = 8
        case .fixed32: size = 4
        case .lengthDelimited:
            guard let length = varint() else { return nil }
            size = length
        case nil: return nil
        }
        guard size <= UInt64(rest.count) else { return nil }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[Int(size)...]) }
        return (tag >> 3, UnsafeRawBufferPointer(rebasing: rest[..<Int(size)]))
    }

    private mutating func varint() -> UInt64? {
        var number: UInt64 = 0
        for (place, byte) in rest.prefix(10).enumerated() {
            number |= UInt64(byte & 0x7f) << UInt64(7 * place)
            guard byte < 0x80 else { continue }
            rest = UnsafeRawBufferPointer(rebasing: rest[(place + 1)...])
            return number
        }
        return nil
    }
}
