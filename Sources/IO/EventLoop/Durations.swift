public import Base

/// A histogram of how long something took.
public struct Durations: Sendable, Equatable {
    /// The counts' upper bounds; the last count has none.
    public static let bounds: [Interval] =
        [100, 200, 500].map(Interval.microseconds) + [1, 2, 5, 10, 20, 50, 100, 200, 500].map(Interval.milliseconds)
        + [1, 2, 5, 10].map(Interval.seconds)
    /// Durations no longer than the bound at the same place, and longer than the one before.
    public private(set) var counts = [UInt64](repeating: 0, count: bounds.count + 1)
    /// All together. Not in nanoseconds: ten thousand watches fill 64 bits in three weeks.
    public private(set) var seconds = 0.0

    public init() {}

    public var isEmpty: Bool { counts.allSatisfy { $0 == 0 } }

    public var count: UInt64 { counts.reduce(0, +) }

    /// `bound` is one of `bounds`.
    public func count(over bound: Interval) -> UInt64 { counts.dropFirst(Self.bounds.count { $0 <= bound }).reduce(0, +) }

    public mutating func add(_ other: Durations) {
        for place in counts.indices { counts[place] += other.counts[place] }
        seconds += other.seconds
    }

    public mutating func note(_ time: Interval) {
        counts[Self.bounds.firstIndex { time <= $0 } ?? Self.bounds.count] += 1
        seconds += Double(time.nanoseconds) / 1e9
    }
}
