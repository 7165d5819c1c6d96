import Base
import DequeModule
import EventLoop
import Health

/// An hour of what the dashboard's charts show of one member.
public struct LoadHistory: Sendable {
    /// Counts since the member started.
    struct Totals {
        var time: Instant
        var results = RequestResults()
        var requests = Durations()
        var commits = Durations()
        var syncs = Durations()
    }

    /// The counts of one period. Histograms follow `Durations.bounds`, without their trailing zeros.
    public struct Sample: Equatable, Sendable {
        /// The period's end: a multiple of `periodMs`, so that the samples of different members can be added.
        public var timeMs: UInt64
        public var durationMs: UInt64
        public var results: RequestResults
        public var requests: [UInt32]
        public var commits: [UInt32]
        public var syncs: [UInt32]
        /// This member's worst verdict in the period. Nil if it followed a leader, whose verdict counts.
        public var verdict: Verdict?
    }

    /// As in `ClusterHealth`, without the texts.
    public struct Verdict: Equatable, Sendable {
        public var level: ClusterHealth.Level
        public var priority: UInt32
    }

    public static let periodMs: UInt64 = 5_000
    static let capacity = 720

    private var kept = Deque<Sample>()
    private var last: Totals
    private var period: UInt64
    private var worst: Verdict?

    init(at now: Instant, wallMs: UInt64) {
        last = Totals(time: now)
        period = wallMs / Self.periodMs
    }

    public var samples: [Sample] { Array(kept) }

    func isDue(wallMs: UInt64) -> Bool { wallMs / Self.periodMs != period }

    mutating func note(_ health: ClusterHealth) {
        if health.level.rawValue >= worst?.level.rawValue ?? 0 { worst = Verdict(level: health.level, priority: health.priority) }
    }

    mutating func add(_ totals: Totals, wallMs: UInt64) {
        period = wallMs / Self.periodMs
        if kept.count == Self.capacity { kept.removeFirst() }
        kept.append(
            Sample(
                timeMs: period * Self.periodMs, durationMs: max(1, (totals.time - last.time).milliseconds),
                results: totals.results.since(last.results),
                requests: Self.growth(from: last.requests, to: totals.requests),
                commits: Self.growth(from: last.commits, to: totals.commits), syncs: Self.growth(from: last.syncs, to: totals.syncs),
                verdict: worst.take()))
        last = totals
    }

    private static func growth(from old: Durations, to new: Durations) -> [UInt32] {
        guard let end = new.counts.indices.last(where: { new.counts[$0] != old.counts[$0] }) else { return [] }
        return (0...end).map { UInt32(clamping: new.counts[$0] &- old.counts[$0]) }
    }
}
