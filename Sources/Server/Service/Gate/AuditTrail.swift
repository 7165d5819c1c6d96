import Keyspace
import Base
import EventLoop
import Glibc
import Logging
import MemberFiles
import Wire

/// Who did what, from where, with which outcome: one line of JSON for each, without values and without secrets (docs/operate/users.md).
package struct AuditTrail {
    /// Lines for reads and writes too.
    let hasData: Bool
    private let log: Logger
    /// Each has a buffer of its own, so no flood of refusals or of data pushes out a change of users. Nil: changes go to the member's log.
    private let changes: LineWriter?
    private let others: LineWriter?

    /// Refusals cost their callers nothing, and must not fill the disk: so many are written in a second, the others counted.
    private static let refusalsPerSecond: UInt64 = 100
    private var refusals = RateLimiter()
    private var leftOut = 0
    /// Users with their hosts, who have a line for reading the log in this minute. Beyond the limit each read gets a line.
    private var pollers: Set<[Bytes]> = []
    private static let mostPollers = 1_000

    package init(_ options: MemberOptions, log: Logger) throws(StartFailure) {
        (hasData, self.log) = (options.auditsData, log)
        guard let target = options.auditLog else {
            (changes, others) = (nil, nil)
            return
        }
        var destination = LineWriter.Destination.syslog
        if target != "syslog" {
            let file = open(target, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
            guard file >= 0 else { throw .usage("the audit log \(target) cannot be opened: \(String(cString: strerror(errno)))") }
            destination = .descriptor(file)
        }
        changes = LineWriter(to: destination, notice: Self.notice)
        others = LineWriter(to: destination, capacity: 16 << 20, notice: Self.notice)
    }

    /// `outcome`: the name of a status code of gRPC's.
    mutating func record(_ visit: Visit, at member: String, outcome: String, now: Instant) {
        let isRefused = outcome == "UNAUTHENTICATED" || outcome == "PERMISSION_DENIED"
        // Anybody can sign in vain, as often as they like.
        let isChange = visit.isAdmitted && visit.clearance.isAlwaysAudited && visit.clearance != .signIn
        guard isChange || others != nil && (visit.isAudited || isRefused) else { return }
        if visit.clearance == .polledLog, outcome == "OK", !hasData, pollers.count < Self.mostPollers {
            guard pollers.insert([visit.name, Bytes(utf8: String(visit.host))]).inserted else { return }
        }
        if !isChange, isRefused || !visit.isAdmitted || visit.clearance == .signIn && outcome != "OK" {
            guard refusals.wait(at: now, burst: .seconds(30)) == nil else { return leftOut += 1 }
            refusals.use(1, of: Self.refusalsPerSecond, at: now)
            tellLeftOut()
        }
        let line = JSONText.object([
            ("time", .string(wallTimeText())), ("member", .string(member)), ("user", visit.name.isEmpty ? .null : .string("\(visit.name)")),
            ("from", .string(visit.peer)), ("call", .string("\(visit.method)")),
            ("what", .array(visit.subjects(most: outcome == "OK" ? 256 : 8).map { .string($0) })),
            ("outcome", .string(outcome)),
        ]).text
        if let writer = isChange ? changes : others { writer.write(line + "\n") } else { log.info("audit \(line)") }
    }

    /// Once a minute.
    mutating func sweep() {
        pollers = []
        tellLeftOut()
    }

    private mutating func tellLeftOut() {
        if leftOut > 0 { others?.write(Self.notice(leftOut)) }
        leftOut = 0
    }

    @Sendable private static func notice(_ count: Int) -> String { #"{"time":"\#(wallTimeText())","lines_lost":\#(count)}"# + "\n" }

    /// Before the process ends.
    func flush() { for writer in [changes, others] { writer?.flush(within: .milliseconds(200)) } }
}
