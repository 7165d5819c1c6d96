import Base
import DequeModule
import Keyspace
import Wire

/// Attributes this member's load to clients, prefixes and methods, and remembers it for 15 minutes (docs/operate/top.md).
public final class LoadMeter {
    static let period = Interval.seconds(10)
    /// Rows that each table keeps of a period that is over.
    static let keptRows = 64

    private var clients = LoadTable()
    private var prefixes = LoadTable(parent: LoadPrefix.parent)
    private var methods = LoadTable()
    private var total = LoadCounts()
    private var began: Instant
    /// Oldest first, without gaps.
    private var past = Deque<LoadReport>()

    init(now: Instant) { began = now }

    /// A call has ended after `time`.
    func count(_ record: CallRecord, time: Interval) {
        if !record.isUntimed { record.counts[.microseconds] = time.nanoseconds / 1_000 }
        record.counts[.requests] = 1
        count(record.counts, for: record)
        if let prefix = record.prefix { prefixes.add(record.counts, to: LoadName.id(of: prefix), named: LoadName(prefix)) }
    }

    /// The gate has turned a visit away.
    public func count(_ dismissal: Dismissal, of visit: Visit, route: String) {
        guard dismissal.failure.code == .resourceExhausted else { return }
        let record = CallRecord()
        record.open(route: route, visit, bytes: 0)
        record.counts[.refused] = 1
        count(record, time: .zero)
    }

    /// For a call that goes on.
    func count(_ amount: Int, as column: LoadCounts.Column, for record: CallRecord, under prefix: LoadName? = nil) {
        var counts = LoadCounts()
        counts[column] = UInt64(amount)
        count(counts, for: record)
        if let prefix { prefixes.add(counts, to: prefix.id, named: prefix) }
    }

    @inline(__always)
    private func count(_ counts: LoadCounts, for record: CallRecord) {
        total += counts
        clients.add(counts, to: record.client.id, named: record.client)
        methods.add(counts, to: record.method.id, named: record.method)
    }

    /// Call it about once a second.
    func advance(to now: Instant) {
        guard now - began >= Self.period else { return }
        clients.prune(to: Self.keptRows)
        prefixes.prune(to: Self.keptRows)
        methods.prune(to: Self.keptRows)
        past.append(current(at: now))
        if past.count > LoadReport.longest.nanoseconds / Self.period.nanoseconds { past.removeFirst() }
        clients.removeAll()
        prefixes.removeAll()
        methods.removeAll()
        (total, began) = (LoadCounts(), now)
    }

    /// The periods that cover the last `seconds`, newest first. 0 means a minute.
    public func periods(within seconds: UInt64, at now: Instant) -> [LoadReport] {
        var (periods, covered) = ([current(at: now)], now - began)
        for period in past.reversed() where covered < .seconds(seconds == 0 ? 60 : seconds) {
            periods.append(period)
            covered = covered + period.duration
        }
        return periods
    }

    private func current(at now: Instant) -> LoadReport {
        var report = LoadReport()
        (report.duration, report.total) = (now - began, total)
        report.rows = [.client: clients.rows, .prefix: prefixes.rows, .method: methods.rows]
        return report
    }
}

extension LoadReport {
    public init(of periods: [LoadReport]) {
        self.init(adding: periods, duration: periods.reduce(.zero) { $0 + $1.duration }, limit: LoadTable.capacity)
    }
}
