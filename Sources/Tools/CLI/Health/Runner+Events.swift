import Base
import Client
import Console
import Platform
import Wire

extension Runner {
    /// Throws if no member answers.
    func events(within span: Interval?) async throws(ClientError) -> Printed {
        let reports = await client.statusOfAll()
        let now = wallMilliseconds()
        let earliest = span.map { now - min(now, $0.milliseconds) } ?? 0
        var events: [(member: String, event: NotableEvent)] = []
        var missing: [(member: String, error: ClientError)] = []
        for report in reports {
            do throws(ClientError) {
                _ = try report.answer.get()
                events += try await client.notableEvents(at: report.endpoint).filter { $0.timeMs >= earliest }.map { (report.name, $0) }
            } catch {
                missing.append((report.label, error))
            }
        }
        if missing.count == reports.count, let first = missing.first { throw first.error }
        events.sort { $0.event.timeMs < $1.event.timeMs }
        if style == .json {
            let list = events.map {
                JSONText.of([("time_ms", $1.timeMs), ("member", $0), ("kind", $1.kind), ("text", $1.text), ("warning", $1.isWarning)])
            }
            let gaps = missing.map { JSONText.of([("member", $0), ("error", $1.brief)]) }
            return Printed(line: JSONText.of([("events", list), ("missing", gaps)]).text)
        }
        var printed = Printed(lines: events.map { "\(WallTime.text($1.timeMs))  " + Quoting.oneLine(Bytes(utf8: "\($0) \($1.text)")) })
        printed.errors = missing.map { "no events from \($0): \($1.brief)\n" }.joined()
        return printed
    }
}
