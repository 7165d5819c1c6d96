import Base
import Logging

/// Lets a warning or an error through once, and counts its repetitions. Other lines tell what happened in which order, and all pass.
struct LogRepeats {
    /// A line that is not repeated for so long is news again. Its count is told after the same time, which doubles while it goes on.
    static let firstPause = Interval.seconds(10)
    static let longestPause = Interval.seconds(60)
    /// Different lines from one place in the code within a second. Further ones are counted together.
    static let linesPerSite = 10
    /// Lines that are remembered. Further ones are limited by their site alone.
    static let capacity = 1024

    private struct Tally {
        var latest: LogLine
        var count = 0
        var pause: Interval
        var due: Instant

        func summary(_ name: String, _ count: Int) -> [LogLine] {
            let fields = latest.fields.merging([name: "\(count)", "last": latest.time]) { $1 }
            return count > 0 ? [LogLine(level: latest.level, message: latest.message, fields: fields, caller: latest.caller)] : []
        }
    }

    private var lines: [LogLine: Tally] = [:]
    private var sites: [String: Tally] = [:]

    /// False: the line was counted instead.
    mutating func admits(_ line: LogLine, from site: String, at now: Instant) -> Bool {
        guard line.level == .warning || line.level == .error else { return true }
        var key = line
        key.time = ""
        // A client that connects again has another port.
        key.fields["peer"] = line.fields["peer"].map { HostPort($0)?.host ?? $0 }
        if var tally = lines[key] {
            (tally.latest, tally.count) = (line, tally.count + 1)
            lines[key] = tally
            return false
        }
        var tally = sites[site] ?? Tally(latest: line, pause: .seconds(1), due: now + .seconds(1))
        (tally.latest, tally.count) = (line, tally.count + 1)
        sites[site] = tally
        guard tally.count <= Self.linesPerSite else { return false }
        if lines.count < Self.capacity { lines[key] = Tally(latest: line, pause: Self.firstPause, due: now + Self.firstPause) }
        return true
    }

    /// The counts that are due.
    mutating func summaries(at now: Instant) -> [LogLine] {
        var summaries: [LogLine] = []
        for (site, tally) in sites where tally.due <= now {
            summaries += tally.summary("similar", tally.count - Self.linesPerSite)
            sites[site] = nil
        }
        for (key, tally) in lines where tally.due <= now {
            summaries += tally.summary("repeated", tally.count)
            let pause = min(tally.pause + tally.pause, Self.longestPause)
            lines[key] = tally.count == 0 ? nil : Tally(latest: tally.latest, pause: pause, due: now + pause)
        }
        return summaries
    }
}
