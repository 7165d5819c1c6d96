/// A number with a meaning of its own: what counts one thing cannot be taken for what counts another.
public protocol Number: Hashable, Comparable, Sendable, RawRepresentable, ExpressibleByIntegerLiteral, CustomStringConvertible
where RawValue == UInt64 {
    init(rawValue: UInt64)
}

extension Number {
    @inlinable public init(_ rawValue: UInt64) { self.init(rawValue: rawValue) }
    @inlinable public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    @inlinable public var next: Self { Self(rawValue + 1) }
    public var description: String { "\(rawValue)" }
}

/// A Raft term: a period with at most one leader (dissertation 3.3). Zero is before the first election.
public struct Term: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A place in the log. The first entry has index 1; zero is before it (dissertation figure 3.1).
public struct Index: Number, Strideable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static func < (a: Index, b: Index) -> Bool { a.rawValue < b.rawValue }
    /// No log grows so long; a number beyond it is a mistake or a lie, and would leave no room to count on.
    public static let last = Index(1 << 62)
    /// The one before; zero has none.
    @inlinable public var previous: Index {
        precondition(rawValue > 0, "there is no index before zero")
        return Index(rawValue - 1)
    }
    @inlinable public func distance(to other: Index) -> Int {
        Int(truncatingIfNeeded: Int64(bitPattern: other.rawValue &- rawValue))
    }
    @inlinable public func advanced(by count: Int) -> Index {
        Index(rawValue &+ UInt64(bitPattern: Int64(count)))
    }
}

/// Who a member is: 64 random bits, minted at its first start and never reused. Zero is nobody.
public struct MemberID: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Which cluster a member belongs to: the hash of its first configuration. Zero is not yet known.
public struct ClusterID: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A request's number: chosen by whoever hands it in, unique among those that are not answered yet.
public struct RequestID: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A point on a member's own monotonic time line, in nanoseconds; it means nothing to any other member.
public struct Instant: Hashable, Comparable, Sendable {
    public var nanoseconds: UInt64
    @inlinable public init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }
    @inlinable public static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
    /// Never past `never`, which stays what it is.
    @inlinable public static func + (a: Instant, b: Interval) -> Instant {
        Instant(nanoseconds: saturatingSum(a.nanoseconds, b.nanoseconds))
    }
    /// The time from `b` to `a`; zero when `b` is the later one.
    @inlinable public static func - (a: Instant, b: Instant) -> Interval {
        Interval(nanoseconds: a.nanoseconds > b.nanoseconds ? a.nanoseconds - b.nanoseconds : 0)
    }
    @inlinable public static var zero: Instant { Instant(nanoseconds: 0) }
    /// Later than everything: no deadline.
    @inlinable public static var never: Instant { Instant(nanoseconds: .max) }
}

/// A length of time, never negative, in nanoseconds. What is too long to be counted is as long as can be: a peer
/// may ask for a deadline in ten thousand years.
public struct Interval: Hashable, Comparable, Sendable {
    public var nanoseconds: UInt64
    @inlinable public init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }
    @inlinable public static func < (a: Interval, b: Interval) -> Bool { a.nanoseconds < b.nanoseconds }
    @inlinable init(_ count: UInt64, times nanoseconds: UInt64) {
        let (product, overflow) = count.multipliedReportingOverflow(by: nanoseconds)
        self.nanoseconds = overflow ? .max : product
    }
    @inlinable public static func microseconds(_ n: UInt64) -> Interval { Interval(n, times: 1_000) }
    @inlinable public static func milliseconds(_ n: UInt64) -> Interval { Interval(n, times: 1_000_000) }
    @inlinable public static func seconds(_ n: UInt64) -> Interval { Interval(n, times: 1_000_000_000) }
    @inlinable public static func * (a: Interval, factor: UInt64) -> Interval { Interval(a.nanoseconds, times: factor) }
    @inlinable public static func / (a: Interval, divisor: UInt64) -> Interval { Interval(nanoseconds: a.nanoseconds / divisor) }
    @inlinable public static func + (a: Interval, b: Interval) -> Interval {
        Interval(nanoseconds: saturatingSum(a.nanoseconds, b.nanoseconds))
    }
    /// Whole milliseconds, rounded up: a timer set for it is never early.
    @inlinable public var milliseconds: UInt64 { nanoseconds / 1_000_000 + (nanoseconds % 1_000_000 == 0 ? 0 : 1) }
    @inlinable public static var zero: Interval { Interval(nanoseconds: 0) }
}

@inlinable
func saturatingSum(_ a: UInt64, _ b: UInt64) -> UInt64 {
    let (sum, overflow) = a.addingReportingOverflow(b)
    return overflow ? .max : sum
}

extension MemberID { public var description: String { hexadecimal(rawValue) } }
extension ClusterID { public var description: String { hexadecimal(rawValue) } }

/// Sixteen hexadecimal digits.
public func hexadecimal(_ number: UInt64) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
}
