import Base

/// A rate limit (the generic cell rate algorithm): each use pushes an instant ahead, and whoever is too far ahead of the clock waits.
public struct RateLimiter: Sendable {
    private var paidUntil = Instant.zero

    /// One huge answer makes its user wait no longer than this.
    private static let longestDebt = Interval.seconds(60)

    public init() {}

    /// How long until more may be used; nil: at once. `burst`: so much time's worth may be used ahead.
    public func wait(at now: Instant, burst: Interval) -> Interval? { paidUntil >= now + burst ? paidUntil - (now + burst) : nil }

    /// `rate`: so much in a second; 0: no limit.
    public mutating func use(_ amount: UInt64, of rate: UInt64, at now: Instant) {
        guard rate > 0 else { return paidUntil = .zero }
        let cost = Interval(nanoseconds: min(amount, 1 << 32) * 1_000_000_000 / rate)
        paidUntil = min(max(paidUntil, now) + cost, now + Self.longestDebt)
    }

    /// Undoes `use`.
    public mutating func refund(_ amount: UInt64, of rate: UInt64) {
        guard rate > 0 else { return }
        paidUntil = Instant(nanoseconds: paidUntil.nanoseconds - min(paidUntil.nanoseconds, amount * 1_000_000_000 / rate))
    }

    /// It says no more than a new one would.
    public func isRested(at now: Instant) -> Bool { paidUntil <= now }
}
