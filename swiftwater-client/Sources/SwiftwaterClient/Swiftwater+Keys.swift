#if NIO
import SwiftwaterProtobuf

/// The freshness of a read.
public enum Consistency: Sendable {
    /// Sees every write that was acknowledged before the read began. Needs a quorum.
    case linearizable
    /// The same as long as clocks run at about the same rate. Saves the leader a round trip.
    case lease
    /// Reads one member's store, which may be arbitrarily old. Needs no quorum.
    case local

    var proto: ProtoConsistency {
        switch self {
        case .linearizable: .linearizable
        case .lease: .lease
        case .local: .local
        }
    }
}

extension Swiftwater {
    /// Reads a key, now or at a past revision. Returns nil for a missing key.
    public func get(_ key: Key, at revision: Revision? = nil, consistency: Consistency = .linearizable) async throws -> Entry? {
        let request = ProtoGetRequest.with {
            $0.key = key.data
            $0.atRevision = revision ?? 0
            $0.consistency = consistency.proto
        }
        let response = try await call(RPC.get, request)
        return response.hasValue ? Entry(key, response) : nil
    }

    /// Returns the number of bytes or items in a value; 0 for a missing key.
    public func length(of key: Key) async throws -> Int {
        Int(clamping: try await call(RPC.strlen, .with { $0.key = key.data }).length)
    }

    /// Gives a key a value, and returns the revision of the write.
    @discardableResult
    public func set(_ key: Key, to value: Value, expires: Expiry = .never) async throws -> Revision {
        try await write(RPC.set, Transaction.Operation.set(key, to: value, expires: expires).proto.set).revision
    }

    /// Gives a key a value if a condition holds. Returns the revision of the write, or nil when the condition does not hold.
    public func set(_ key: Key, to value: Value, expires: Expiry = .never, if condition: Condition) async throws -> Revision? {
        let outcome = try await transact(if: [condition], then: [.set(key, to: value, expires: expires)])
        return outcome.succeeded ? outcome.revision : nil
    }

    /// Adds an item to a list, and returns the new number of items. Creates a missing key.
    @discardableResult
    public func append(item: String, to key: Key) async throws -> Int {
        Int(clamping: try await write(RPC.append, Transaction.Operation.append(item: item, to: key).proto.append).length)
    }

    /// Adds bytes to data, and returns the new number of bytes. Creates a missing key.
    @discardableResult
    public func append(bytes: some Sequence<UInt8>, to key: Key) async throws -> Int {
        Int(clamping: try await write(RPC.append, Transaction.Operation.append(bytes: bytes, to: key).proto.append).length)
    }

    /// Adds to a counter, and returns the sum. A counter is a signed 64-bit integer in decimal text, and a missing key counts as 0.
    ///
    /// Throws ``SwiftwaterError/Code/failedPrecondition`` for any other value, and for a sum beyond 64 bits.
    ///
    /// - Parameters:
    ///   - key: The counter.
    ///   - amount: May be negative, or 0.
    ///   - ttl: If this call creates the key, the key expires after this time. An existing key keeps its lease, or its lack of one.
    @discardableResult
    public func increment(_ key: Key, by amount: Int64 = 1, ttl: Duration? = nil) async throws -> Int64 {
        try await write(RPC.increment, Transaction.Operation.increment(key, by: amount, ttl: ttl).proto.increment).value
    }

    /// Deletes a key, and returns its value; nil for a missing key. A transaction can delete a whole range.
    @discardableResult
    public func delete(_ key: Key) async throws -> Value? {
        let response = try await write(RPC.delete, .with { $0.key = key.data })
        return response.hasPrevious ? Value(response.previous) : nil
    }
}
#endif
