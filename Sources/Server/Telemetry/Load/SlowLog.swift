import Base
import GRPC
import Keyspace
import Logging
import Wire

/// When a request is logged as slow. The defaults are etcd's.
public struct SlowThresholds: Sendable {
    /// From its arrival until its response has left.
    public var request = Interval.milliseconds(300)
    /// Applying a write, or answering a read. As in etcd, a read's wait for the quorum counts.
    public var apply = Interval.milliseconds(100)

    public init() {}
}

/// Logs slow requests with their client, their keys and where the time went (docs/operate/top.md).
struct SlowLog {
    private static let linesPerSecond: UInt64 = 1
    private static let burst = Interval.seconds(8)
    private static let mostSyncs = 2_048

    private let thresholds: SlowThresholds
    private let log: Logger
    private var limiter = RateLimiter()
    private var suppressed = 0
    /// The latest writes of the log, oldest first. One that is running ends `.never`.
    private var syncs: [Range<Instant>] = []
    private var syncingSince: Instant?
    private(set) var count = 0

    init(_ thresholds: SlowThresholds, log: Logger) { (self.thresholds, self.log) = (thresholds, log) }

    /// After the turn that began at `now`.
    mutating func noteDisk(syncingSince since: Instant?, at now: Instant) {
        guard since != syncingSince else { return }
        if let began = syncingSince { syncs[syncs.count - 1] = began..<max(began, now) }
        if let since { syncs.append(since..<Instant.never) }
        if syncs.count > Self.mostSyncs { syncs.removeFirst(Self.mostSyncs / 2) }
        syncingSince = since
    }

    @inline(__always)
    func isSlow(_ record: CallRecord, time: Interval) -> Bool {
        guard time >= min(thresholds.request, thresholds.apply), !record.isUntimed, record.timing.submitted != .zero else { return false }
        return time >= thresholds.request
            || record.timing.applied + (record.timing.writeBegan == nil ? record.timing.waited : .zero) >= thresholds.apply
    }

    mutating func note(_ record: CallRecord, from address: String, _ code: StatusCode, _ time: Range<Instant>) {
        count += 1
        guard limiter.wait(at: time.upperBound, burst: Self.burst) == nil else { return suppressed += 1 }
        limiter.use(1, of: Self.linesPerSecond, at: time.upperBound)
        var fields: Logger.Metadata = [
            "client": "\(record.client.text)", "from": "\(address)", "method": "\(record.method.text)", "code": "\(code.name)",
        ]
        fields["range"] = record.keys.map { "\($0.brief)" }
        for column in [LoadCounts.Column.bytesIn, .bytesOut, .keysExamined] { fields[column.name] = "\(record.counts[column])" }
        for (name, part) in parts(of: time, record.timing) {
            fields["\(name)_ms"] = "\(part.nanoseconds / 1_000_000).\(part.nanoseconds / 100_000 % 10)"
        }
        if suppressed > 0 { fields["suppressed"] = "\(exchange(&suppressed, with: 0))" }
        log.warning("slow request", metadata: fields)
    }

    /// The parts add up to `took`. A request that its client gave up is still waiting.
    func parts(of time: Range<Instant>, _ timing: CallRecord.Timing) -> [String: Interval] {
        var left = (time.upperBound - time.lowerBound).nanoseconds
        func take(_ part: Interval) -> Interval {
            defer { left -= min(left, part.nanoseconds) }
            return Interval(nanoseconds: min(left, part.nanoseconds))
        }
        let waited = timing.waited + (timing.isWaiting ? time.upperBound - timing.submitted : .zero)
        let disk = timing.writeBegan.map { diskTime(in: $0..<$0 + waited) } ?? .zero
        return [
            "took": time.upperBound - time.lowerBound, "sending": take(timing.isWaiting ? .zero : time.upperBound - timing.answered),
            "apply": take(timing.applied), "disk": take(disk), "quorum": take(Interval(nanoseconds: waited.nanoseconds - disk.nanoseconds)),
            "queue": Interval(nanoseconds: left),
        ]
    }

    /// A write waits for the sync that is running, and then for its own. Later ones are not its concern.
    private func diskTime(in wait: Range<Instant>) -> Interval {
        let own = syncs.firstIndex { $0.lowerBound >= wait.lowerBound } ?? syncs.count - 1
        return syncs.prefix(own + 1).map { $0.clamped(to: wait) }.reduce(.zero) { $0 + ($1.upperBound - $1.lowerBound) }
    }
}
