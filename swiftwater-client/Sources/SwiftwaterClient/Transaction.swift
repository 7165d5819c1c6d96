#if NIO
import SwiftwaterProtobuf

extension Swiftwater {
    /// Applies `operations` if all conditions hold, and `otherwise` if not: atomically, in one revision.
    @discardableResult
    public func transact(
        if conditions: [Condition] = [], then operations: [Transaction.Operation], else otherwise: [Transaction.Operation] = []
    ) async throws -> Transaction {
        let whole = Transaction.Operation.transact(if: conditions, then: operations, else: otherwise)
        guard !whole.hasEmptyDeletion else {
            let remedy = "use delete(from:) or delete(before:) for an open range, or deleteAll for every key"
            throw SwiftwaterError(.invalidArgument, "a deletion has an empty prefix or bound; \(remedy)")
        }
        let request = whole.proto.transact
        return try await Transaction(whole.writes ? write(RPC.transact, request) : call(RPC.transact, request))
    }
}

/// A finished transaction.
public struct Transaction: Sendable, Hashable {
    /// The result of one operation.
    public enum Result: Sendable, Hashable {
        case got([Entry])
        case set
        case appended(length: Int)
        case incremented(to: Int64)
        case deleted(count: Int)
        case transacted(Transaction)
    }

    /// Whether all conditions held.
    public let succeeded: Bool
    /// The store's revision after the transaction.
    public let revision: Revision
    /// One result for each operation of the branch that ran.
    public let results: [Result]

    fileprivate init(_ proto: ProtoTransactResponse) throws {
        succeeded = proto.succeeded
        revision = proto.revision
        results = try proto.results.map {
            switch $0.response {
            case .range(let range): .got(range.entries.map(Entry.init))
            case .set: .set
            case .append(let append): .appended(length: Int(clamping: append.length))
            case .increment(let increment): .incremented(to: increment.value)
            case .deleteRange(let range): .deleted(count: Int(clamping: range.deleted))
            case .transact(let inner): .transacted(try Transaction(inner))
            default: throw SwiftwaterError(.outcomeUnknown, "the member sent the result of an operation that was not requested")
            }
        }
    }

    /// One step of a transaction. It sees the effects of the steps before it.
    public struct Operation: Sendable, Hashable {
        let writes: Bool
        /// It deletes by an empty prefix or bound, which may come from a setting that is missing.
        let hasEmptyDeletion: Bool
        let proto: ProtoOperation

        private init(writes: Bool, hasEmptyDeletion: Bool = false, _ fill: (inout ProtoOperation) -> Void) {
            self.writes = writes
            self.hasEmptyDeletion = hasEmptyDeletion
            proto = .with(fill)
        }

        public static func get(_ keys: KeyRange) -> Self { Self(writes: false) { $0.range = .init(keys) } }

        /// The transaction throws ``SwiftwaterError/Code/invalidArgument`` if the prefix or a bound is empty.
        public static func delete(_ keys: KeyRange) -> Self {
            switch keys {
            case .key(let key), .prefix(let key): deletion(of: keys, given: [key])
            case .span(let start, let end): deletion(of: keys, given: [start, end])
            }
        }

        /// Deletes this key and all later ones.
        public static func delete(from start: Key) -> Self { deletion(of: .span(start, before: ""), given: [start]) }

        /// Deletes all keys before this one.
        public static func delete(before end: Key) -> Self { deletion(of: .span("", before: end), given: [end]) }

        /// Deletes every key of the store.
        public static var deleteAll: Self { deletion(of: .prefix(""), given: []) }

        private static func deletion(of keys: KeyRange, given: [Key]) -> Self {
            Self(writes: true, hasEmptyDeletion: given.contains("")) { $0.deleteRange = .init(keys) }
        }

        public static func set(_ key: Key, to value: Value, expires: Expiry = .never) -> Self {
            Self(writes: true) {
                $0.set.key = key.data
                $0.set.value = value.proto
                switch expires {
                case .never: break
                case .with(let lease): $0.set.lease = lease.id
                case .after(let ttl): $0.set.ttlMs = ttl.asTimeToLive
                }
            }
        }

        public static func append(item: String, to key: Key) -> Self {
            Self(writes: true) {
                $0.append.key = key.data
                $0.append.item = item
            }
        }

        public static func append(bytes: some Sequence<UInt8>, to key: Key) -> Self {
            Self(writes: true) {
                $0.append.key = key.data
                $0.append.suffix = .init(bytes)
            }
        }

        /// Adds to a counter, as ``Swiftwater/increment(_:by:ttl:)`` does.
        public static func increment(_ key: Key, by amount: Int64 = 1, ttl: Duration? = nil) -> Self {
            Self(writes: true) {
                $0.increment.key = key.data
                $0.increment.by = amount
                $0.increment.ttlMs = ttl?.asTimeToLive ?? 0
            }
        }

        /// A nested transaction. Its conditions see the store as it was before the outermost transaction.
        public static func transact(if conditions: [Condition], then operations: [Self], else otherwise: [Self] = []) -> Self {
            let all = operations + otherwise
            return Self(writes: all.contains(where: \.writes), hasEmptyDeletion: all.contains(where: \.hasEmptyDeletion)) {
                $0.transact.compare = conditions.map(\.proto)
                $0.transact.operations = operations.map(\.proto)
                $0.transact.otherwise = otherwise.map(\.proto)
            }
        }
    }
}
#endif
