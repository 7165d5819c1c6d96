import Base
import Client
import Consensus
import Console
import GRPC
import Health
import Wire

/// Prints the `Assessment` of the members' reports, with the causes of those that do not serve.
struct HealthReport {
    var verdict: ClusterHealth
    /// The finding on rivals that the verdict repeats.
    let quotedRivals: String?
    private let reports: [MemberReport]
    private let hasRival: Bool
    let remedies: [Assessment.Remedy]

    private static let briefLength = 60

    /// `signInFailure`: the cluster could not commit this client's sign-in.
    init(_ reports: [MemberReport], signInFailure: ClientError? = nil) {
        self.reports = reports
        let statuses = reports.compactMap(\.status)
        let assessment = Assessment(reports.compactMap(Self.answer))
        hasRival = assessment.hasRival
        remedies = assessment.remedies
        quotedRivals = statuses.first { $0.name == assessment.judge }?.rivals
        verdict = assessment.verdict ?? Self.withoutStatus(reports, signInFailure, hasRemedy: !assessment.remedies.isEmpty)
    }

    /// Nil if nobody answers at the member's address.
    private static func answer(in report: MemberReport) -> Assessment.Answer? {
        var answer = Assessment.Answer(name: report.stranger?.name ?? report.label)
        answer.diagnosis = report.refusal
        guard let status = report.status ?? report.stranger else { return report.presence == .unreachable ? nil : answer }
        answer.cluster = status.clusterID
        answer.term = status.term
        answer.hasLeader = status.hasLeader
        answer.health = status.health
        answer.diagnosis = status.diagnosis
        answer.isStranger = !report.hasAnswered
        return answer
    }

    var isUp: Bool { verdict.level == .healthy || verdict.level == .degraded }

    /// Of the command `health`.
    var exitCode: ToolExit {
        if isUp, !hasRival { return .done }
        return reports.allSatisfy { $0.presence == .unreachable } ? .noAnswer : .clusterError
    }

    // MARK: Printing

    /// Only the leader compares clocks, and a lossy link may be known to just one of its ends. So every member's warnings count.
    private var reason: String {
        reports.compactMap(\.status).flatMap(\.warnings).reduce(verdict.reason) { $0.contains($1) ? $0 : "\($0); \($1)" }
    }

    /// Of the members that run and do not serve. Those that say the same share an element.
    private var causes: [(members: [String], text: String)] {
        let all = reports.filter { $0.presence == .notServing || $0.status?.obstacle.isEmpty == false }.map { ($0.label, $0.cause) }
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
        let paragraphs = (untold.isEmpty ? [] : [untold]) + remedies.map { [$0.paragraph] }
        return lines.map(Self.shown) + paragraphs.flatMap { [""] + $0.flatMap { Self.wrapped(Self.shown($0), to: width) } }
    }

    var json: JSONText {
        var fields: [(String, any JSONValue)] = [
            ("level", verdict.level.name), ("title", verdict.title), ("reason", reason), ("advice", verdict.advice),
            ("rival", hasRival), ("condition", verdict.condition.rawValue),
        ]
        if !causes.isEmpty { fields.append(("causes", causes.map { JSONText.of([("members", $0.members), ("text", $0.text)]) })) }
        let remedies = remedies.map { remedy in
            let steps = remedy.steps.map { JSONText.of([("kind", $0.kind.name), ("members", $0.members), ("codes", $0.codes)]) }
            return JSONText.of([("cluster_id", "\(remedy.cluster)"), ("text", remedy.text), ("codes", remedy.codes), ("steps", steps)])
        }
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

extension Wire.Status {
    var hasLeader: Bool { !leader.isEmpty && !isRemoved }
}

extension MemberReport {
    var label: String { name.isEmpty ? "\(endpoint)" : name }
    var diagnosis: Diagnosis? { status?.diagnosis ?? refusal }

    /// Why it gave no status, or why its start does not let it serve. Empty otherwise. It lacks the remedy.
    var cause: String {
        if let diagnosis, diagnosis.cause != .none, diagnosis.remedy != nil { return diagnosis.explanation }
        return switch answer {
        case .success(let status): status.obstacle
        case .failure(let error): error.brief
        }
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
