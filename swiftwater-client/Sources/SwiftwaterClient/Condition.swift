#if NIO
import SwiftwaterProtobuf

/// A condition whose values are bytes or lists, as the client takes it.
public typealias Condition = TypedCondition<Value>

/// A test that every key of a range must pass. All numbers of a missing key count as 0.
public struct TypedCondition<Content: Sendable>: Sendable {
    /// The relation of the stored side to the given side.
    public enum Relation: Sendable { case equals, differsFrom, isLessThan, isGreaterThan }

    fileprivate enum Target {
        case value(Content)
        case number(ProtoComparison.OneOf_Target)
    }

    private let keys: KeyRange
    private let relation: Relation
    private let target: Target
    /// The keys include their prefix already.
    private var isAbsolute = false

    /// The range has no key.
    public static func absent(_ keys: KeyRange) -> Self { .created(of: keys, .equals, 0) }

    /// The key was neither written nor deleted since this entry was read.
    public static func unchanged(_ entry: TypedEntry<Content>) -> Self { .revision(of: .key(entry.key), .equals, entry.revision) }

    /// The lock is still held. Use it to fence the writes of a holder, in any scope.
    public static func held(_ lock: HeldLock) -> Self {
        var fence = created(of: .key(lock.storedKey), .equals, lock.token)
        fence.isAbsolute = true
        return fence
    }

    /// Compares the stored value with the encoding of this one. Never holds for a missing key.
    public static func value(of keys: KeyRange, _ relation: Relation, _ value: Content) -> Self { Self(keys, relation, .value(value)) }

    /// Compares ``TypedEntry/revision``.
    public static func revision(of keys: KeyRange, _ relation: Relation, _ other: Revision) -> Self {
        Self(keys, relation, .number(.modified(other)))
    }

    /// Compares ``TypedEntry/created``.
    public static func created(of keys: KeyRange, _ relation: Relation, _ other: Revision) -> Self {
        Self(keys, relation, .number(.created(other)))
    }

    /// Compares ``TypedEntry/version``.
    public static func version(of keys: KeyRange, _ relation: Relation, _ other: UInt64) -> Self {
        Self(keys, relation, .number(.version(other)))
    }

    /// Compares ``TypedEntry/lease``.
    public static func lease(of keys: KeyRange, _ relation: Relation, _ lease: Lease?) -> Self {
        Self(keys, relation, .number(.lease(lease?.id ?? 0)))
    }

    private init(_ keys: KeyRange, _ relation: Relation, _ target: Target) {
        self.keys = keys
        self.relation = relation
        self.target = target
    }

    func proto(in namespace: Namespace<Content>) throws -> ProtoComparison {
        var proto = ProtoComparison(isAbsolute ? keys : try namespace.absolute(keys))
        switch target {
        case .number(let number): proto.target = number
        case .value(let value): proto.value = try namespace.encode(value, for: keys.first).proto
        }
        switch relation {
        case .equals: proto.relation = .equal
        case .differsFrom: proto.relation = .notEqual
        case .isLessThan: proto.relation = .less
        case .isGreaterThan: proto.relation = .greater
        }
        return proto
    }
}

extension TypedCondition: Equatable where Content: Equatable {}
extension TypedCondition: Hashable where Content: Hashable {}
extension TypedCondition.Target: Equatable where Content: Equatable {}

extension TypedCondition.Target: Hashable where Content: Hashable {
    /// The generated enum is not hashable.
    func hash(into hasher: inout Hasher) { if case .value(let value) = self { hasher.combine(value) } }
}

extension KeyRange {
    /// The lower bound.
    var first: Key {
        switch self {
        case .key(let key), .prefix(let key), .span(let key, _): key
        }
    }
}
#endif
