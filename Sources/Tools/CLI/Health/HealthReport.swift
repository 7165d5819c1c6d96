import Base
import Client
import Consensus
import Console
import GRPC
import Health
import Wire

/// Picks the verdict that counts among the members' own, as the dashboard does, and prints it with their causes and remedies.
struct HealthReport {
    var verdict: ClusterHealth
    /// The finding on rivals that the verdict repeats.
    let quotedRivals: String?
    private let reports: [MemberReport]
    private let hasRival: Bool
    private let remedies: [Advice]

    private static let briefLength = 60

    /// `signInFailure`: the cluster could not commit this client's sign-in.
    init(_ reports: [MemberReport], signInFailure: ClientError? = nil) {
        self.reports = reports
        var statuses = reports.compactMap(\.status)
        // The two clusters may be unable to reach each other.
        let own = statuses.firstIndex { $0.clusterID != 0 }
        if let own, let other = Self.rival(of: statuses[own].clusterID, among: reports), statuses.allSatisfy(\.rivals.isEmpty) {
            statuses[own].rivals =
                "it belongs to cluster \(statuses[own].clusterID), but \(other.name) at \(other.address) belongs to "
                + "the rival cluster \(other.cluster)"
            statuses[own].health = nil
        }
        hasRival = statuses.contains { !$0.rivals.isEmpty }
        remedies = Remedies.chosen(among: reports)
        let verdicts = statuses.map { (health: $0.health ?? Self.verdict(onBehalfOf: $0, reports), term: $0.term, rivals: $0.rivals) }
        let best = verdicts.max { ($0.health.priority, $0.term) < ($1.health.priority, $1.term) }
        quotedRivals = best?.rivals
        verdict = best?.health ?? Self.withoutStatus(reports, signInFailure, hasRemedy: !remedies.isEmpty)
        verdict.correct(forRunning: reports.filter { $0.presence != .unreachable }.map(\.name))
        if !remedies.isEmpty { verdict.yieldToRemedy() }
        // The members whose addresses lead elsewhere may well be running.
        let isMisdirected = reports.contains { $0.cause.contains(" answers at ") }
        if !hasRival, isMisdirected { verdict.omitRecovery() }
    }

    /// A member that answers through a tunnel has no rival just because its own address leads elsewhere from here.
    private static func rival(of own: ClusterID, among reports: [MemberReport]) -> (name: String, address: String, cluster: ClusterID)? {
        let statuses = reports.compactMap(\.status)
        if let other = statuses.first(where: { $0.clusterID != 0 && $0.clusterID != own }) {
            return (other.name, other.address, other.clusterID)
        }
        let unheard = reports.filter { report in !statuses.contains { $0.name == report.name } }
        return unheard.compactMap { report in report.otherCluster.map { (report.name, "\(report.endpoint)", $0) } }.first
    }

    var isUp: Bool { verdict.level == .healthy || verdict.level == .degraded }

    /// Of the command `health`.
    var exitCode: ExitCode {
        if isUp, !hasRival { return .done }
        return reports.allSatisfy { $0.presence == .unreachable } ? .noAnswer : .clusterError
    }

    // MARK: Printing

    /// Only the leader compares clocks, and a lossy link may be known to just one of its ends. So every member's warnings count.
    private var reason: String {
        reports.compactMap(\.status).flatMap(\.warnings).reduce(verdict.reason) { $0.contains($1) ? $0 : "\($0); \($1)" }
    }

    /// Beside a working quorum, it leaves out an earlier release's advice to force a new cluster.
    func cause(of report: MemberReport) -> String {
        guard isUp, let advice = report.cause.firstRange(of: ". Start them with their data") else { return report.cause }
        return String(report.cause[..<advice.lowerBound])
    }

    /// Of the members that run and do not serve. Those that say the same share an element.
    private var causes: [(members: [String], text: String)] {
        let all = reports.filter { $0.presence == .notServing || $0.status?.obstacle.isEmpty == false }.map { ($0.label, cause(of: $0)) }
        let texts = all.map(\.1).reduce(into: [String]()) { if !$0.contains($1) { $0.append($1) } }
        return texts.map { text in (all.filter { $0.1 == text }.map(\.0), text) }
    }

    /// The verdict's own lines are not wrapped, because scripts read them.
    func lines(width: Int = min(100, terminalWidth(otherwise: 100))) -> [String] {
        var lines = ["\(verdict.level.name): \(reason)", verdict.advice]
        let unseen = reports.filter { $0.presence == .unreachable }.map(\.label)
        if verdict.level == .healthy, !unseen.isEmpty { lines.append("This client cannot reach \(unseen.joined(separator: ", ")).") }
        // Without any status, the reason lists the short causes already.
        let hasStatus = reports.contains(where: \.hasAnswered)
        let untold = causes.filter { hasStatus || $0.text.count > Self.briefLength }.map {
            "\($0.members.joined(separator: ", ")): \($0.text)"
        }
        let paragraphs = (untold.isEmpty ? [] : [untold]) + remedies.map { ["\($0)"] }
        return lines.map(Self.shown) + paragraphs.flatMap { [""] + $0.flatMap { Self.wrapped(Self.shown($0), to: width) } }
    }

    var json: JSONText {
        var fields: [(String, any JSONValue)] = [
            ("level", verdict.level.name), ("title", verdict.title), ("reason", reason), ("advice", verdict.advice),
            ("rival", hasRival),
        ]
        if !causes.isEmpty { fields.append(("causes", causes.map { JSONText.of([("members", $0.members), ("text", $0.text)]) })) }
        let remedies = remedies.map { JSONText.of([("cluster_id", "\($0.cluster)"), ("text", $0.text), ("codes", $0.codes)]) }
        if !remedies.isEmpty { fields.append(("remedies", remedies)) }
        return .of(fields)
    }

    private static func shown(_ text: String) -> String { Quoting.oneLine(Bytes(utf8: text)) }

    /// Lines after the first are indented. A word that is too long gets a line of its own.
    private static func wrapped(_ text: String, to width: Int) -> [String] {
        text.split(separator: " ").reduce(into: [String]()) { lines, word in
            if let last = lines.last, last.count + 1 + word.count <= width {
                lines[lines.count - 1] += " " + word
            } else {
                lines.append((lines.isEmpty ? "" : "  ") + word)
            }
        }
    }

    /// For a table or a list. `lines` has the whole cause of a member that runs.
    static func brief(_ report: MemberReport) -> String {
        guard report.presence == .notServing, report.cause.count > briefLength else { return report.cause }
        return (wrapped(report.cause, to: briefLength).first ?? "").prefix(briefLength) + " …"
    }

    // MARK: Verdicts of this client

    /// Uses what this client reaches in place of what that member does.
    private static func verdict(onBehalfOf status: Wire.Status, _ reports: [MemberReport]) -> ClusterHealth {
        var check = HealthCheck(status)
        check.hasLostLeader = true
        for report in reports where status.members.contains(where: { $0.name == report.name }) && report.name != status.name {
            if report.presence == .unreachable { check.problems[report.name] = .unreachable }
            if report.presence == .notServing || report.status?.leader.isEmpty == true { check.problems[report.name] = .notServing }
        }
        return check.verdict
    }

    private static func withoutStatus(_ reports: [MemberReport], _ signInFailure: ClientError?, hasRemedy: Bool) -> ClusterHealth {
        let facts = reports.map { "\($0.label): \(brief($0))" }.joined(separator: "; ")
        guard reports.contains(where: { $0.presence != .unreachable }) else {
            return ClusterHealth(
                .down, title: "No contact", reason: "no member answers (\(facts))",
                advice: "Start the members, or check --endpoints, --ca and the network.")
        }
        let step = hasRemedy ? "Follow the remedy." : "Start any missing members, and check the disks and logs of those that run."
        if let signInFailure {
            let effect = "Writes fail, and a sign-in is a write."
            guard signInFailure.isDiskFull else {
                return ClusterHealth(
                    .down, title: "No majority", reason: "no quorum commits a sign-in (\(facts))", advice: "\(effect) \(step)")
            }
            return ClusterHealth(
                .down, title: "Disk full", reason: "a sign-in fails for lack of disk space (\(facts))",
                advice: "\(effect) Free disk space on the members.")
        }
        guard reports.contains(where: { $0.presence == .wantsSignIn }) else {
            return ClusterHealth(.down, title: "Not serving", reason: "no member serves (\(facts))", advice: step)
        }
        return ClusterHealth(
            .unknown, title: "Sign-in required", reason: "the members report only to a user who has signed in",
            advice: "Run swiftwater login, or pass --user or a user's certificate.")
    }
}

extension ClientError {
    /// The cluster could not commit a write, whatever the write was.
    var isOutage: Bool {
        switch kind {
        case .noAnswer, .outcomeUnknown: true
        default: isDiskFull
        }
    }

    fileprivate var isDiskFull: Bool { if case .rejected(let status) = kind { status.reason == .diskFull } else { false } }
}
