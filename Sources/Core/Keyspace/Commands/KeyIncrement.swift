import Base

/// Adds to a counter: a key whose data is a signed 64-bit integer in decimal. A missing key counts as 0.
public struct KeyIncrement: Hashable, Sendable {
    /// The length of the least 64-bit integer.
    static let longestValue = 20

    public var key: Bytes
    public var amount: Int64
    /// The time to live of a key that the increment creates. An existing key keeps its lease.
    public var ttlMs: UInt64?
    /// The sums that may be written.
    public var bounds: ClosedRange<Int64>

    public init(_ key: Bytes, by amount: Int64 = 1, ttlMs: UInt64? = nil, within bounds: ClosedRange<Int64> = .min ... .max) {
        self.key = key
        self.amount = amount
        self.ttlMs = ttlMs
        self.bounds = bounds
    }

    /// Nil unless the value is a counter's. Leading zeros are accepted, and a plus sign is not.
    static func number(in value: Value) -> Int64? {
        guard case .data(let text) = value, text.count <= longestValue, !text.hasPrefix("+") else { return nil }
        return text.utf8String.flatMap { Int64($0) }
    }
}

extension KeyIncrement {
    func encode(into writer: inout ByteWriter) {
        writer.writeCounted(key)
        writer.writeSigned(amount)
        writer.write(UInt8(ttlMs == nil ? 0 : 1))
        if let ttlMs { writer.writeVarint(ttlMs) }
        // As distances from the limits of 64 bits, the default bounds take one byte each.
        writer.writeVarint(UInt64(bitPattern: bounds.lowerBound &- .min))
        writer.writeVarint(UInt64(bitPattern: .max &- bounds.upperBound))
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let key = try fields.counted()
        let amount = try fields.signedNumber()
        let ttlMs = try fields.flags(below: 2) == 1 ? try fields.timeToLive() : nil
        let least = Int64.min &+ Int64(bitPattern: try fields.number())
        let greatest = Int64.max &- Int64(bitPattern: try fields.number())
        guard least <= greatest else { throw .emptyBounds }
        self.init(key, by: amount, ttlMs: ttlMs, within: least...greatest)
    }
}

extension KeyspaceContents {
    mutating func increment(_ increment: KeyIncrement, at number: Int, _ changes: inout [Change]) throws(OperationFailure)
        -> OperationResult
    {
        let key = increment.key
        let old = unexpired(key)
        guard let current = old == nil ? 0 : old.flatMap({ KeyIncrement.number(in: $0.value) }) else {
            throw OperationFailure(operation: number, reason: .notCounter(key))
        }
        let (sum, overflows) = current.addingReportingOverflow(increment.amount)
        guard !overflows, increment.bounds.contains(sum) else {
            throw OperationFailure(operation: number, reason: .counterOutOfBounds(key))
        }
        let lease = KeyLease.kept(ifMissing: increment.ttlMs.map { .own(ttlMs: $0) })
        changes.append(try set(key, .data(Bytes(utf8: String(sum))), with: lease, at: number))
        return .incremented(sum)
    }
}
