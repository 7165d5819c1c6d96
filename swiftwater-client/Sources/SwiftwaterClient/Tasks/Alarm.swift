#if NIO
import NIOCore
import Synchronization

/// On Linux this clock is the boot time, so it counts a suspend.
typealias Instant = ContinuousClock.Instant

/// An action that runs on the library's thread at an instant. All alarms share one timer, because NIO cancels a timer in linear time.
struct Alarm {
    private struct Schedule {
        var actions: [Int64: [UInt64: @Sendable () -> Void]] = [:]
        var lastID: UInt64 = 0
        /// The tick at which the timer fires.
        var next = Int64.max
    }

    private static let ticksPerSecond: Int64 = 250
    /// NIO's clock stands still during a suspend, so the timer reads ours at least this often.
    private static let longestSleep = ticksPerSecond / 2
    private static let origin = Instant.now
    private static let schedule = Mutex(Schedule())

    private let tick: Int64
    private let id: UInt64

    @discardableResult
    init(at instant: Instant, _ action: @escaping @Sendable () -> Void) {
        let tick = Self.tick(of: instant) + 1
        self.tick = tick
        id = Self.schedule.withLock { schedule in
            schedule.lastID += 1
            schedule.actions[tick, default: [:]][schedule.lastID] = action
            if tick < schedule.next { Self.arm(&schedule, for: tick) }
            return schedule.lastID
        }
    }

    /// The action may be running already.
    func cancel() {
        // Returning the action releases its captures outside the lock.
        _ = Self.schedule.withLock { schedule in
            let action = schedule.actions[tick]?.removeValue(forKey: id)
            if schedule.actions[tick]?.isEmpty == true { schedule.actions[tick] = nil }
            return action
        }
    }

    private static func tick(of instant: Instant) -> Int64 {
        let (seconds, attoseconds) = (instant - origin).components
        return seconds * ticksPerSecond + attoseconds / (1_000_000_000_000_000_000 / ticksPerSecond)
    }

    private static func arm(_ schedule: inout Schedule, for tick: Int64) {
        let now = Self.tick(of: .now)
        let next = min(tick, now + longestSleep)
        schedule.next = next
        LibraryThread.shared.loop.scheduleTask(in: .milliseconds(max(0, next - now) * 1000 / ticksPerSecond)) { fire(next) }
    }

    private static func fire(_ armed: Int64) {
        let due: [@Sendable () -> Void] = schedule.withLock { schedule in
            // An earlier alarm has replaced this timer.
            guard schedule.next == armed else { return [] }
            let now = tick(of: .now)
            let ticks = schedule.actions.keys.filter { $0 <= now }.sorted()
            let due = ticks.flatMap { Array((schedule.actions.removeValue(forKey: $0) ?? [:]).values) }
            schedule.next = .max
            if let first = schedule.actions.keys.min() { arm(&schedule, for: first) }
            return due
        }
        for action in due { action() }
    }
}

extension Duration {
    /// Keeps the arithmetic on a duration that means "no limit" from overflowing.
    var clamped: Duration { min(max(self, .zero), .seconds(365 * 86400)) }
}
#endif
