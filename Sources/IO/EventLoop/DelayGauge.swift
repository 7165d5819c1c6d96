public import Base

/// Measures how long a loop waits for a processor: how late a timer fires, beyond what the loop's own work explains. That covers a CPU
/// quota, a noisy neighbour and a paused virtual machine alike.
public final class DelayGauge {
    /// One long pause must not look like lasting starvation.
    private static let longestSample = Interval.milliseconds(250)

    /// A moving average over about two seconds.
    public private(set) var delay = Interval.zero
    private let loop: Loop
    private var timer: Timer?
    private var dueAt = Instant.zero
    private var dice = SplitMix64(seed: 1)

    public init(_ loop: Loop) {
        self.loop = loop
        timer = Timer(loop) { [weak self] in self?.measure() }
        schedule()
    }

    public func close() { timer.take()?.close() }

    private func measure() {
        let late = loop.now - (dueAt + exchange(&loop.turnWork.longest, with: .zero))
        delay = (delay * 7 + min(late, Self.longestSample)) / 8
        schedule()
    }

    /// A fixed period could fall in step with that of a quota.
    private func schedule() {
        dueAt = loop.now + .milliseconds(100 + dice.next(below: 300))
        timer?.start(at: dueAt)
    }
}
