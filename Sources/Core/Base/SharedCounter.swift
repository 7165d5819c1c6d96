import Synchronization

/// A figure for metrics that several threads add to. No decision may depend on it.
public struct SharedCounter: ~Copyable, Sendable {
    private let total = Atomic(0)

    public init() {}

    public var value: Int { total.load(ordering: .relaxed) }

    public func add(_ amount: Int) { total.wrappingAdd(amount, ordering: .relaxed) }
}
