#if NIO
import SwiftwaterProtobuf

/// A test that every key of a range must pass. All numbers of a missing key count as 0.
public struct Condition: Sendable, Hashable {
    /// The relation of the stored side to the given side.
    public enum Relation: Sendable { case equals, differsFrom, isLessThan, isGreaterThan }

    let proto: ProtoComparison

    /// The range has no key.
    public static func absent(_ keys: KeyRange) -> Self { .created(of: keys, .equals, 0) }

    /// The key was neither written nor deleted since this entry was read.
    public static func unchanged(_ entry: Entry) -> Self { .revision(of: .key(entry.key), .equals, entry.revision) }

    /// The lock is still held. Use it to fence the writes of a holder.
    public static func held(_ lock: HeldLock) -> Self { .created(of: .key(lock.key), .equals, lock.token) }

    /// Compares ``Entry/value``. Never holds for a missing key.
    public static func value(of keys: KeyRange, _ relation: Relation, _ value: Value) -> Self { Self(keys, relation, .value(value.proto)) }

    /// Compares ``Entry/revision``.
    public static func revision(of keys: KeyRange, _ relation: Relation, _ other: Revision) -> Self {
        Self(keys, relation, .modified(other))
    }

    /// Compares ``Entry/created``.
    public static func created(of keys: KeyRange, _ relation: Relation, _ other: Revision) -> Self { Self(keys, relation, .created(other)) }

    /// Compares ``Entry/version``.
    public static func version(of keys: KeyRange, _ relation: Relation, _ other: UInt64) -> Self { Self(keys, relation, .version(other)) }

    /// Compares ``Entry/lease``.
    public static func lease(of keys: KeyRange, _ relation: Relation, _ lease: Lease?) -> Self {
        Self(keys, relation, .lease(lease?.id ?? 0))
    }

    private init(_ keys: KeyRange, _ relation: Relation, _ target: ProtoComparison.OneOf_Target) {
        proto = ProtoComparison(keys) {
            $0.target = target
            switch relation {
            case .equals: $0.relation = .equal
            case .differsFrom: $0.relation = .notEqual
            case .isLessThan: $0.relation = .less
            case .isGreaterThan: $0.relation = .greater
            }
        }
    }
}
#endif
