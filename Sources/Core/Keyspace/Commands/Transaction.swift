import Base

/// Operations that are done together or not at all, after comparisons that choose between two lists of them: etcd's transaction.
public struct Transaction: Hashable, Sendable {
    /// When all of them hold (or there is none) `operations` are done, else `otherwise`.
    public var conditions: [Condition]
    public var operations: [Operation]
    public var otherwise: [Operation]

    /// How deep transactions may stand in one another, the outermost counted: whoever reads one calls itself for each level.
    public static let maxDepth = 10

    public init(if conditions: [Condition] = [], _ operations: [Operation], otherwise: [Operation] = []) {
        self.conditions = conditions
        self.operations = operations
        self.otherwise = otherwise
    }

    /// Whether it leaves every key as it was, whichever branch is done.
    public var isReadOnly: Bool { operations.allSatisfy(\.isReadOnly) && otherwise.allSatisfy(\.isReadOnly) }

    /// Whether it is a list of operations and nothing more: what members below `FeatureLevel.history` can apply.
    var isPlain: Bool {
        conditions.isEmpty && otherwise.isEmpty
            && operations.allSatisfy {
                switch $0 {
                case .transact, .past: false
                default: true
                }
            }
    }

    /// The operations of both branches.
    private var steps: [Operation] { otherwise.isEmpty ? operations : operations + otherwise }

    /// The highest of both branches: see `Operation.neededLevel`.
    var neededLevel: FeatureLevel { steps.reduce(.first) { max($0, $1.neededLevel) } }

    /// Every key that either branch may append to.
    var keysAppendedTo: [Bytes] { operations.flatMap(\.keysAppendedTo) + otherwise.flatMap(\.keysAppendedTo) }

    /// Comparisons and operations of both branches, those of transactions within it included.
    public var stepCount: Int {
        conditions.count
            + steps.reduce(0) { count, operation in
                if case .transact(let inner) = operation { count + 1 + inner.stepCount } else { count + 1 }
            }
    }

    /// Operations as etcd's `--max-txn-ops` counts them: the longest of the three lists, plus the widest nested transaction.
    var width: Int {
        max(conditions.count, operations.count, otherwise.count)
            + steps.reduce(0) { if case .transact(let inner) = $1 { max($0, inner.width) } else { $0 } }
    }

    /// Memory of its steps, without their keys and values. A step may come in two bytes.
    public var stepBytes: Int { stepCount * max(MemoryLayout<Condition>.stride, MemoryLayout<Operation>.stride) }

    /// The sum over both branches.
    func sum<N: AdditiveArithmetic>(_ number: (Operation) -> N) -> N {
        operations.reduce(.zero) { $0 + number($1) } + otherwise.reduce(.zero) { $0 + number($1) }
    }

    /// Every key that either branch may write, in the order of the operations; one that is written twice stands there twice.
    var keysWritten: [Bytes] { steps.flatMap(\.keysWritten) }
}

extension Transaction: ExpressibleByArrayLiteral {
    public init(arrayLiteral operations: Operation...) { self.init(operations) }
}

/// A comparison of what is known of keys with something given, as etcd compares: a missing key counts as zeros.
public struct Condition: Hashable, Sendable {
    /// Of several keys, the comparison must hold for each; when there is none it is judged as of a missing key.
    public var keys: KeyRange
    /// How the key's own must stand to `target`.
    public var relation: Relation
    public var target: Target

    /// The numbers are etcd's.
    public enum Relation: UInt8, Sendable, CaseIterable {
        case equal = 0
        case greater = 1
        case less = 2
        case notEqual = 3
    }

    public enum Target: Hashable, Sendable {
        /// Never holds for a missing key. Data and a list differ, and neither is less; lists are equal or not.
        case value(Value)
        /// How often the key was written since it was created.
        case version(UInt64)
        /// The revision that created it.
        case created(UInt64)
        /// The revision that last changed it.
        case modified(UInt64)
        case lease(UInt64)
    }

    public init(_ keys: KeyRange, _ relation: Relation, _ target: Target) {
        self.keys = keys
        self.relation = relation
        self.target = target
    }
}
