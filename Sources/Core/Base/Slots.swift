/// Values under numbers: a table with a free list, so that finding one costs an array access.
///
/// Invariant: a number names one value for good. Its upper half counts how often its place was used, so that what comes late for
/// an earlier value finds nothing. The highest bit of a number is never set.
public struct Slots<Value> {
    @usableFromInline var values: [Value?] = []
    @usableFromInline var generations: [UInt32] = []
    @usableFromInline var free: [Int] = []

    @inlinable
    public init() {}

    @inlinable
    public var count: Int { values.count - free.count }

    @inlinable
    public mutating func add(_ value: Value) -> UInt64 {
        let place: Int
        if let reused = free.popLast() {
            place = reused
            values[place] = value
        } else {
            place = values.count
            values.append(value)
            generations.append(0)
        }
        return UInt64(generations[place]) << 32 | UInt64(place)
    }

    /// Nil when the value was taken.
    @inlinable
    public mutating func take(_ number: UInt64) -> Value? {
        guard let place = place(of: number) else { return nil }
        generations[place] = (generations[place] + 1) & .max >> 1
        free.append(place)
        return values[place].take()
    }

    /// Nil when the value was taken.
    @inlinable
    public subscript(number: UInt64) -> Value? { place(of: number).flatMap { values[$0] } }

    @inlinable
    public mutating func update<Result>(_ number: UInt64, _ change: (inout Value) -> Result) -> Result? {
        guard let place = place(of: number), var value = values[place].take() else { return nil }
        let result = change(&value)
        values[place] = consume value
        return result
    }

    /// The numbers of the values that are wanted, in the order of their places, as all that follows.
    @inlinable
    public func numbers(where isWanted: (Value) -> Bool) -> [UInt64] {
        values.indices.compactMap { place in
            values[place].map(isWanted) == true ? UInt64(generations[place]) << 32 | UInt64(place) : nil
        }
    }

    @inlinable
    public func reduce<Result>(_ first: Result, _ next: (Result, Value) -> Result) -> Result {
        values.reduce(first) { result, value in value.map { next(result, $0) } ?? result }
    }

    @inlinable
    public mutating func updateAll(_ change: (inout Value) -> Void) {
        for place in values.indices { values[place].update(change) }
    }

    @inlinable
    public mutating func takeAll() -> [Value] { numbers { _ in true }.compactMap { take($0) } }

    @inlinable
    func place(of number: UInt64) -> Int? {
        let place = Int(truncatingIfNeeded: number & 0xffff_ffff)
        guard place < values.count, UInt64(generations[place]) == number >> 32, values[place] != nil else { return nil }
        return place
    }
}

extension Slots: Sendable where Value: Sendable {}
