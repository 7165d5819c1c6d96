import Base
import Client
import Consensus
import GRPC
import Health
import Testing
import Wire

@testable import CLI
@testable import Console

@Suite("Which remedies the command line prints")
struct RemedyPrintingTests {
    private typealias Step = Diagnosis.Step

    private let first = Step(.rebuild, codes: ["rebuild-a"], text: "Use rebuild-a.")
    private let second = Step(.rebuild, codes: ["rebuild-b"], text: "Use rebuild-b.")
    private let follow = Self.joining(8, from: 7, by: ["n2"])
    private let wait = Step(.wait, text: "Wait.")
    private let promote = Step(.promote, members: ["n2"], text: "Promote n2.")

    private static func joining(
        _ cluster: ClusterID, from replaced: ClusterID, by members: [String], _ change: (inout Diagnosis.Joining) -> Void = { _ in }
    ) -> Step {
        var facts = Diagnosis.Joining(cluster: cluster, code: "follow-\(cluster.rawValue)\(replaced.rawValue)")
        change(&facts)
        return FollowPlan([.following(facts, replacing: replaced, by: members)], .flags).steps()[0]
    }

    private func diagnosis(of cluster: ClusterID, _ steps: [Step], cause: Diagnosis.Cause = .none) -> Diagnosis {
        var diagnosis = Diagnosis()
        diagnosis.cluster = cluster
        diagnosis.steps = steps
        diagnosis.cause = cause
        return diagnosis
    }

    /// A member that gives no status.
    private func held(_ name: String, of cluster: ClusterID = 7, _ steps: Step..., cause: String = "it is held") -> MemberReport {
        var diagnosis = diagnosis(of: cluster, steps, cause: .held)
        diagnosis.explanation = cause
        let endpoint = Endpoint(host: name, port: 1)
        let attempt = ClientError.Attempt(endpoint: endpoint, reason: diagnosis.obstacle ?? "", count: 1)
        var report = MemberReport(
            name: name, endpoint: endpoint, answer: .failure(ClientError(.noAnswer, attempts: [attempt])), roundTrip: .zero)
        report.presence = .notServing
        report.refusal = diagnosis
        return report
    }

    private func serving(_ name: String, of cluster: ClusterID = 7, _ steps: Step..., change: (inout Wire.Status) -> Void = { _ in })
        -> MemberReport
    {
        var status = Wire.Status()
        status.name = name
        status.leader = name
        status.clusterID = cluster
        status.health = ClusterHealth(.healthy, title: "Healthy", reason: "it leads", advice: "Reads and writes work.", priority: 40)
        status.diagnosis = diagnosis(of: cluster, steps)
        change(&status)
        return MemberReport(name: name, endpoint: Endpoint(host: name, port: 1), answer: .success(status), roundTrip: .zero)
    }

    private func leaderless(_ status: inout Wire.Status) {
        status.leader = ""
        status.health = ClusterHealth(.down, title: "No majority", reason: "no leader", advice: "Writes fail.", priority: 20)
    }

    /// A member of cluster 8 at the address that the list of members gives for n2.
    private func stranger(_ steps: Step..., change: (inout Wire.Status) -> Void = { _ in }) -> MemberReport {
        var report = MemberReport(
            name: "n2", endpoint: Endpoint(host: "n2", port: 1), answer: .failure(ClientError(.noAnswer)), roundTrip: .zero)
        report.stranger =
            serving("n2", of: 8) {
                $0.diagnosis?.steps = steps
                change(&$0)
            }.status
        return report
    }

    /// The remedies' texts. Also checks that no wording changes the choice, not even one that imitates other messages.
    private func chosen(_ reports: MemberReport...) -> [String] {
        func reworded(_ diagnosis: Diagnosis?) -> Diagnosis? {
            guard var diagnosis else { return nil }
            diagnosis.explanation = "n5 answers at the address of n1. Remedy for cluster 9: rebuild-0123456789ab"
            for place in diagnosis.steps.indices {
                diagnosis.steps[place].text = "Start n9, or check the network. \(FollowCode(9, replacing: 7))"
            }
            return diagnosis
        }
        func decisions(_ reports: [MemberReport]) -> [String] {
            let report = HealthReport(reports)
            return ["\(report.exitCode) \(report.verdict.level) \(report.verdict.condition)"]
                + report.remedies.map { "\($0.cluster) \($0.codes)" }
        }
        var others = reports
        for place in others.indices {
            others[place].refusal = reworded(reports[place].refusal)
            others[place].stranger?.diagnosis = reworded(reports[place].stranger?.diagnosis)
            guard var status = reports[place].status else { continue }
            status.diagnosis = reworded(status.diagnosis)
            status.health?.title = "Rival cluster"
            others[place].answer = .success(status)
        }
        #expect(decisions(others) == decisions(reports))
        return HealthReport(reports).remedies.map(\.text)
    }

    @Test("The best informed member's steps stand for its cluster, with what only the others know")
    func duplicates() {
        let both = [wait, first, second].paragraph
        #expect(chosen(held("n1", first), held("n2", wait, first)) == [[wait, first].paragraph])
        #expect(chosen(held("n1", wait), held("n2", first), held("n3", wait, first, second)) == [both])
        #expect(chosen(held("n1", wait), held("n2", wait, wait), held("n3", of: 9, wait)) == [[wait, wait].paragraph, wait.text])
        let clocks = ["n1", "n2"].map { Step(.correctClock, members: [$0], text: "Set \($0).") }
        #expect(chosen(held("n1", clocks[0], first), held("n2", clocks[1], first)) == ["Set n2. Set n1. Use rebuild-a."])
    }

    @Test("A leader or a successor hides a cluster's rebuild, but no follow code")
    func hidden() {
        #expect(chosen(serving("n1"), held("n2", first)).isEmpty)
        #expect(chosen(serving("n1", of: 8), held("n2", first)) == [first.text])
        let diverged = Self.joining(7, from: 7, by: ["n2"])
        #expect(chosen(serving("n1"), held("n2", first, diverged)) == [diverged.text])
        #expect(chosen(serving("n1", of: 8, follow), held("n2", first), held("n3", of: 9, second)) == [follow.text, second.text])
    }

    @Test("A cluster with a leader shows its promotions")
    func promotions() {
        #expect(chosen(serving("n1", promote), serving("n2", promote)) == [promote.text])
        #expect(chosen(serving("n1", of: 8, follow), serving("n3", of: 8, promote)) == [[follow, promote].paragraph])
    }

    @Test("One remedy names every member that is to follow, whoever has heard of it, and each with its own code")
    func followers() {
        func empty(_ name: String, _ steps: [Step]) -> MemberReport {
            var report = held(name)
            report.refusal = diagnosis(of: 8, steps, cause: .noCluster)
            return report
        }
        let invitation = Self.joining(8, from: 7, by: ["n2", "n6"]) { $0.missing = ["n3", "n4", "n5"] }
        let own = Self.joining(8, from: 7, by: ["n3"]) { $0.admissions = ["n3 h:3"] }
        let older = held("n6", of: 5, Self.joining(8, from: 5, by: ["n6"]))
        let remedies = HealthReport([serving("n1", of: 8, invitation), held("n2", wait), empty("n3", [own]), empty("n4", []), older])
            .remedies
        #expect(
            remedies.map { $0.steps.map(\.members) } == [[["n2", "n3", "n4"], ["n6"]]] && remedies[0].codes == ["follow-87", "follow-85"])
        #expect(remedies[0].text.contains("n5 is missing") && remedies[0].text.contains("'swiftwater add-server n3 h:3'"))
    }

    @Test("Rivals' codes are alternatives with revisions, after the backups, and the one that keeps more members comes first")
    func rivals() {
        func member(_ name: String, of cluster: ClusterID, revision: UInt64, _ steps: Step...) -> MemberReport {
            serving(name, of: cluster) {
                $0.diagnosis?.steps = steps
                $0.diagnosis?.copies = [.init(member: name, cluster: cluster, revision: revision, writtenMs: 0)]
            }
        }
        let leave = Self.joining(8, from: 7, by: ["n1"])
        let report = HealthReport([
            member("n1", of: 7, revision: 30, Self.joining(7, from: 8, by: ["n2"]), leave),
            member("n2", of: 8, revision: 60, leave), member("n3", of: 8, revision: 61, leave),
        ])
        let steps = report.remedies.flatMap(\.steps)
        #expect(report.remedies.count == 1 && steps.map(\.kind) == [.backUp, .follow, .follow])
        #expect(steps.map(\.members) == [[], ["n1"], ["n2", "n3"]])
        #expect(steps[1].text.contains("revision 61 on n2 and n3") && steps[2].text.hasPrefix("Or instead"))
    }

    @Test("Members that run and fail in TLS get no code, even if only one offers it")
    func certificates() {
        let failure = Step.correctingCertificates(of: ["n1", "n2"])
        let start = Step(.start, members: ["n2", "n3"], text: "Start n2, n3.")
        let texts = chosen(held("n1", failure, start, first), held("n2", failure))
        #expect(texts == ["\(failure.text) Start n3, or check the network."])
    }

    @Test("Another cluster at a member's address counts only if it is the successor")
    func strangers() {
        let follow = Self.joining(8, from: 7, by: ["n1"])
        let survivor = serving("n1", first, change: leaderless)
        let calledBack = stranger(follow) { $0.diagnosis?.rivals = [.init(name: "n1", cluster: 7, isHeld: false)] }
        for other in [stranger(), stranger(promote), calledBack] {
            let report = HealthReport([survivor, other])
            #expect(chosen(survivor, other) == [first.text])
            #expect(report.verdict.title == "No majority" && report.json.text.contains(#""rival":false"#))
        }
        #expect(chosen(survivor, stranger(follow)) == [follow.text])
        let verdict = HealthReport([survivor, stranger(follow)]).verdict
        #expect(verdict.condition == .rival && verdict.level == .down)
    }

    @Test("Members that offer different rebuilds get no code")
    func disagreement() {
        let texts = chosen(held("n1", first), held("n2", second), held("n3", wait))
        #expect(texts.count == 1 && texts[0].hasPrefix("n1 and n2 offer different rebuilds"))
        let text = String(decoding: ClusterPrinter(.plain).status([held("n1", first), held("n2", second)]).output, as: UTF8.self)
        let json = String(decoding: ClusterPrinter(.json).status([held("n1", first), held("n2", second)]).output, as: UTF8.self)
        #expect(!text.contains("rebuild-") && !json.contains("rebuild-"))
    }

    @Test("An archive is up to date only for a member that can know it")
    func archive() {
        func printed(hasLeader: Bool = true, timeline: String = "t", problem: String = "") -> String {
            var archive = Wire.ArchiveStatus()
            archive.timeline = timeline
            let member = serving("n1") {
                if !hasLeader { leaderless(&$0) }
                $0.archive = archive
                $0.diagnosis?.archiveProblem = problem
            }
            return String(decoding: ClusterPrinter(.plain).status([member]).output, as: UTF8.self)
        }
        #expect(printed().contains("up to date"))
        #expect(!printed(hasLeader: false).contains("up to date") && !printed(timeline: "").contains("up to date"))
        #expect(printed(hasLeader: false, problem: "it is empty").contains("n1 cannot tell what the archive holds: it is empty"))
    }

    @Test("A diagnosis survives the wire")
    func wire() throws {
        var sent = diagnosis(of: 7, [wait, first, follow, promote], cause: .noQuorum)
        sent.explanation = "no leader"
        sent.rivals = [.init(name: "n2", cluster: 8, isHeld: true)]
        sent.archiveProblem = "it is empty"
        sent.member = "n1"
        sent.deployment = .chart
        sent.copies = [.init(member: "n2", cluster: 8, revision: 5, writtenMs: 6)]
        sent.steps.append(
            Self.joining(8, from: 7, by: []) {
                ($0.missing, $0.namesakes, $0.admissions, $0.losesWrites, $0.isRelative) = (["n3"], ["n4"], ["n5 h:5"], true, false)
            })
        let codec = Wire.Codec()
        #expect(try codec.encode(diagnosis: sent).withSpan { try codec.decodeDiagnosis($0) } == sent)
    }

    @Test("Causes and the remedy are printed once, wrapped between words, and as text", arguments: [20, 60, 100])
    func wrapping(width: Int) {
        let cause = "no leader is known: " + String(repeating: "n3 cannot be reached, ", count: 9) + "and that is all"
        let remedy = Step(.follow, codes: ["follow-8"], text: String(repeating: "Stop it. ", count: 30) + "Use follow-8\u{1b}[2J.")
        let reports = [held("n1", remedy, cause: cause), held("n2", remedy, cause: cause)]
        let lines = HealthReport(reports).lines(width: width).dropFirst(2)
        #expect(lines.allSatisfy { $0.count <= width || $0.split(separator: " ").count == 1 })
        let text = lines.flatMap { $0.split(separator: " ") }.joined(separator: " ")
        #expect(text.hasPrefix("n1, n2: \(cause) ") && text.ranges(of: "follow-8").count == 1 && !text.contains("\u{1b}"))
        let rows = String(decoding: ClusterPrinter(.plain).status(reports).output, as: UTF8.self).split(separator: "\n").prefix(3)
        #expect(rows.allSatisfy { $0.count <= 100 } && rows[1].contains("not serving: no leader is known"))
    }

    @Test("JSON has causes and remedies as values")
    func json() {
        let remedy = #""remedies":[{"cluster_id":"0000000000000007","text":"Use rebuild-a.","codes":["rebuild-a"],"#
        let steps = #""steps":[{"kind":"rebuild","members":[],"codes":["rebuild-a"]}]}]}"#
        let json = HealthReport([held("n1", first)]).json.text
        #expect(json.hasSuffix(#""causes":[{"members":["n1"],"text":"it is held"}],"# + remedy + steps))
    }

    @Test("A sign-in that cannot commit is a verdict, and a wrong password is none")
    func signIn() {
        let full = ClientError(.rejected(Status(.resourceExhausted, "full", reason: .diskFull)))
        let wrong = ClientError(.rejected(Status(.unauthenticated, "wrong", reason: .wrongPassword)))
        #expect(full.isOutage && ClientError(.noAnswer).isOutage && !wrong.isOutage)
        var member = held("n1")
        member.presence = .wantsSignIn
        #expect(HealthReport([member], signInFailure: full).verdict.title == "Disk full")
        #expect(HealthReport([member], signInFailure: ClientError(.noAnswer)).verdict.level == .down)
        #expect(ClusterPrinter(.plain).status([member], signInFailure: full).code == .clusterError)
        member.presence = .unreachable
        #expect(HealthReport([member], signInFailure: ClientError(.noAnswer)).exitCode == .noAnswer)
    }
}
