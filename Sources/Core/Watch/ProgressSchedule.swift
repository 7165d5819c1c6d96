import Base

/// When each watcher that wants periodic progress is due. Other watchers are not listed here.
struct ProgressSchedule: Sendable {
    private struct Report: Sendable, Identifiable {
        let id: WatchID
        let due: Instant
    }

    /// One line for each of the few intervals in use, so each line is in the order of its deadlines.
    private var lines: [(interval: Interval, reports: Line<Report>)] = []

    var deadline: Instant { lines.reduce(.never) { min($0, $1.reports.first?.due ?? .never) } }

    mutating func add(_ id: WatchID, every interval: Interval, now: Instant) {
        let line = lines.firstIndex { $0.interval == interval } ?? lines.count
        if line == lines.count { lines.append((interval, Line())) }
        lines[line].reports.append(Report(id: id, due: now + interval))
    }

    mutating func remove(_ id: WatchID) { for line in lines.indices { _ = lines[line].reports.remove(id) } }

    /// Takes up to `most` watchers that are due, and schedules their next reports. Those that are nearly due share the wake-up.
    mutating func takeDue(most: Int, now: Instant) -> [(id: WatchID, interval: Interval)] {
        var due: [(id: WatchID, interval: Interval)] = []
        for line in lines.indices {
            let interval = lines[line].interval
            let horizon = now + Interval(nanoseconds: interval.nanoseconds / 16)
            while due.count < most, let report = lines[line].reports.first, report.due <= horizon {
                _ = lines[line].reports.popFirst()
                lines[line].reports.append(Report(id: report.id, due: now + interval))
                due.append((report.id, interval))
            }
        }
        return due
    }
}
