import Base
import Client
import Consensus
import Console
import Wire

/// Picks the verdict that counts among the members' own, as the dashboard does, and prints it.
struct HealthReport {
    var verdict: ClusterHealth
    private let reports: [MemberReport]
    private let hasRival: Bool

    init(_ reports: [MemberReport]) {
        self.reports = reports
        var statuses = reports.compactMap(\.status)
        // The two clusters may be unable to reach each other.
        let founded = statuses.indices.filter { statuses[$0].clusterID != 0 }
        if let own = founded.first, let other = founded.first(where: { statuses[$0].clusterID != statuses[own].clusterID }),
            statuses.allSatisfy(\.rivals.isEmpty)
        {
            statuses[own].rivals =
                "it belongs to cluster \(statuses[own].clusterID), but \(statuses[other].name) at \(statuses[other].address) belongs to "
                + "the rival cluster \(statuses[other].clusterID)"
            statuses[own].health = nil
        }
        hasRival = statuses.contains { !$0.rivals.isEmpty }
        let verdicts = statuses.map { (health: $0.health ?? Self.verdict(onBehalfOf: $0, reports), term: $0.term) }
        verdict = verdicts.max { ($0.health.priority, $0.term) < ($1.health.priority, $1.term) }?.health ?? Self.withoutAnswers(reports)
    }

    var isUp: Bool { verdict.level == .healthy || verdict.level == .degraded }

    /// Of the command `health`.
    var exitCode: ExitCode {
        if isUp, !hasRival { return .done }
        return reports.allSatisfy { $0.presence == .unreachable } ? .noAnswer : .clusterError
    }

    /// Only the leader compares clocks, and a lossy link may be known to just one of its ends. So every member's warnings count.
    private var reason: String {
        reports.compactMap(\.status).flatMap(\.warnings).reduce(verdict.reason) { $0.contains($1) ? $0 : "\($0); \($1)" }
    }

    var lines: [String] {
        var lines = ["\(verdict.level.name): \(reason)", verdict.advice]
        let unseen = reports.filter { $0.presence == .unreachable }.map(\.label)
        if verdict.level == .healthy, !unseen.isEmpty { lines.append("This client cannot reach \(unseen.joined(separator: ", ")).") }
        return lines.map { Quoting.oneLine(Bytes(utf8: $0)) }
    }

    var json: JSONText {
        .of([
            ("level", verdict.level.name), ("title", verdict.title), ("reason", reason), ("advice", verdict.advice),
            ("rival", hasRival),
        ])
    }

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

    private static func withoutAnswers(_ reports: [MemberReport]) -> ClusterHealth {
        if reports.contains(where: { $0.presence == .wantsSignIn }) {
            return ClusterHealth(
                .unknown, title: "Sign-in required", reason: "the members report only to a user who has signed in",
                advice: "Run swiftwater login, or pass --user or a user's certificate.")
        }
        let facts = reports.map { "\($0.label): \($0.problem ?? "")" }.joined(separator: "; ")
        guard reports.contains(where: { $0.presence == .notServing }) else {
            return ClusterHealth(
                .down, title: "No contact", reason: "no member answers (\(facts))",
                advice: "Start the members, or check --endpoints, --ca and the network.")
        }
        return ClusterHealth(
            .down, title: "Not serving", reason: "no member serves (\(facts))",
            advice: "Start any missing members, and read the logs of those that run.")
    }
}

extension MemberReport {
    var label: String { name.isEmpty ? "\(endpoint)" : name }

    /// Why it gave no status.
    var problem: String? { if case .failure(let error) = answer { error.brief } else { nil } }
}
