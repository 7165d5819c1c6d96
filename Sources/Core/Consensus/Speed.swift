public import Base

/// How quick a member is, by its own measurement. The network is no part of it.
public struct Speed: Sendable, Equatable {
    /// How long a write of the log takes. Zero when there has been none lately.
    public var sync: Interval
    /// How long the member waits for a processor, on average.
    public var delay: Interval
    /// It has lately given up leadership for being slow or unreachable, and might only look healthy while it follows.
    public var hasYielded: Bool

    public init(sync: Interval = .zero, delay: Interval = .zero, hasYielded: Bool = false) {
        (self.sync, self.delay, self.hasYielded) = (sync, delay, hasYielded)
    }

    subscript(cause: Slowness.Cause) -> Interval { cause == .disk ? sync : delay }

    /// Why this member is much slower than the other. A starved process also sees its writes end late, so the processor comes first.
    func cause(ofTrailing other: Speed) -> Slowness.Cause? {
        if delay > .milliseconds(10), delay > other.delay * 5 { return .processor }
        return sync > .milliseconds(50) && other.sync > .zero && sync > other.sync * 5 ? .disk : nil
    }
}

/// A leader's finding that a member is much slower than another.
public struct Slowness: Sendable, Equatable {
    public enum Cause: String, Sendable, CaseIterable { case disk, processor }

    public var cause: Cause
    /// Of a sync, or of the wait for a processor.
    public var time: Interval

    public init(_ cause: Cause, time: Interval) { (self.cause, self.time) = (cause, time) }

    /// Reads as a sentence after the member's name.
    public var text: String {
        switch cause {
        case .disk: "has a slow disk: a sync takes \(time.milliseconds) ms"
        case .processor: "is short of processor time: it waits \(time.milliseconds) ms to run"
        }
    }
}

/// A finding, and in how many reviews in a row it was made.
struct Suspicion: Sendable {
    /// Reviews until a member is named as slow, and until it gives up leadership.
    static let (reviewsToName, reviewsToYield) = (3, 10)

    var slowness: Slowness
    var reviews: Int

    var isConfirmed: Bool { reviews >= Self.reviewsToName }
}
