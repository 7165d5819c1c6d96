import Base
import Client
import Consensus
import Console
import Health
import Testing
import Wire

@testable import CLI

@Suite("The verdict on health")
struct HealthCheckTests {
    /// Three voters, of which n1 leads, and the learner n4.
    private static func status(
        _ name: String, _ change: (inout Wire.Status) -> Void = { _ in }, knowing learn: (inout HealthCheck) -> Void = { _ in }
    ) -> Wire.Status {
        var status = Wire.Status()
        status.name = name
        status.role = name == "n1" ? .leader : .follower
        status.leader = "n1"
        status.clusterID = 7
        status.members = (1...4).map {
            Configuration.Member(id: MemberID($0), name: "n\($0)", address: "h:\($0)", standing: $0 < 4 ? .voter : .learner)
        }
        change(&status)
        var check = HealthCheck(of: name, among: status.members, leader: status.leader.isEmpty ? nil : status.leader, term: status.term)
        check.isRemoved = status.isRemoved
        check.isStoreFull = status.isStoreFull
        check.hasLossyLink = !status.lossyLinks.isEmpty
        check.slowMembers = status.slowMembers.map { ($0.name, $0.slowness) }
        check.addServerFacts(from: status)
        learn(&check)
        status.health = check.verdict
        return status
    }

    private func report(_ statuses: Wire.Status..., silent: [String] = []) -> HealthReport {
        let endpoint = Endpoint(host: "h", port: 1)
        return HealthReport(
            statuses.map { MemberReport(name: $0.name, endpoint: endpoint, answer: .success($0), roundTrip: .zero) }
                + silent.map { MemberReport(name: $0, endpoint: endpoint, answer: .failure(ClientError(.noAnswer)), roundTrip: .zero) })
    }

    @Test("Each condition has its level, reason and next step, and survives the wire")
    func conditions() throws {
        let slow = Slowness(.disk, time: .seconds(1))
        let table: [(String, (inout HealthCheck) -> Void, ClusterHealth.Level, String, String)] = [
            ("n1", { _ in }, .healthy, "all 4 members", "can lose 1 voter"),
            ("n1", { $0.problems = ["n4": .unreachable] }, .degraded, "n4 is unreachable", "can lose 1 voter"),
            ("n1", { $0.problems = ["n2": .notServing] }, .degraded, "n2 is running but not", "would cause an outage"),
            ("n1", { $0.problems = ["n2": .refusesTLS("expired")] }, .degraded, "TLS fails (expired)", "certificates"),
            ("n1", { $0.problems = ["n2": .behind, "n3": .behind] }, .degraded, "n2 and n3 are not up to date", "Wait for"),
            ("n1", { $0.problems = ["n2": .unreachable, "n3": .notServing] }, .down, "quorum", "Start n2"),
            ("n1", { $0.problems = ["n2": .diskFull] }, .degraded, "disk space", "Free disk space on n2"),
            ("n1", { $0.problems = ["n1": .diskFull] }, .down, "disk space", "Free disk space on n1"),
            ("n1", { $0.problems = ["n2": .diskFull, "n3": .unreachable] }, .down, "disk space", "Reads work through n1, but"),
            ("n1", { $0.cannotCommit = true }, .down, "no write commits", "log of n1"),
            ("n1", { $0.leaderHasCommitted = false }, .down, "committed nothing yet", "Check again"),
            ("n1", { $0.isStoreFull = true }, .degraded, "quota", "delete keys"),
            ("n1", { ($0.isStoreFull, $0.quotaLimits.small) = (true, ["n2"]) }, .degraded, "quota", "held down by n2"),
            ("n1", { ($0.isStoreFull, $0.quotaLimits.absent) = (true, ["n3"]) }, .degraded, "quota", "cannot rise while n3"),
            ("n1", { $0.problems = ["n2": .replacedDisk] }, .degraded, "n2 is missing data", "'swiftwater remove-server n2'"),
            ("n1", { $0.isMirror = true }, .healthy, "all 4 members", "Only local reads work"),
            ("n1", { $0.hasLostMirror = true }, .degraded, "no mirror", "mirror --from-etcd"),
            ("n1", { $0.slowMembers = [("n2", slow)] }, .degraded, "slow disk", "only if another voter fails. Check n2"),
            ("n1", { $0.slowMembers = [("n2", slow), ("n3", slow)] }, .degraded, "slow disk", "Writes wait for a slow voter"),
            ("n1", { $0.archive = ("", 90_000, 0) }, .degraded, "90 s behind", "storage"),
            ("n2", { $0.whyNotReady = "it lags" }, .degraded, "it lags", "log of n2"),
            ("n2", { $0.problems = ["n1": .unreachable] }, .down, "no leader", "wait for the next leader"),
            ("n2", { $0.isRemoved = true }, .down, "removed", "Stop it"),
        ]
        for (name, change, level, reason, advice) in table {
            let codec = Wire.Codec()
            let status = Self.status(name, knowing: change)
            let health = try #require(status.health)
            #expect(health.level == level && health.reason.contains(reason) && health.advice.contains(advice), "\(health)")
            #expect(report(status).exitCode == (level == .down ? .clusterError : .done))
            let decoded = try codec.encode(status).withSpan { try codec.decodeStatus($0) }
            #expect(decoded.health == health)
        }
    }

    private static func leaderless(_ problems: [String: MemberProblem], _ change: (inout Wire.Status) -> Void = { _ in }) -> Wire.Status {
        status("n2") {
            $0.leader = ""
            change(&$0)
        } knowing: {
            $0.hasLostLeader = true
            $0.problems = problems
        }
    }

    @Test("Only a majority that may be lost leads to the manual on recovery, and only without a remedy")
    func recovery() {
        let lost: [String: MemberProblem] = ["n1": .unreachable, "n3": .unreachable]
        let advice = report(Self.leaderless(lost)).verdict.advice
        #expect(advice.contains("Start n1 and n3") && advice.contains("recovery.md"))
        var diagnosis = Diagnosis()
        diagnosis.steps = [.init(.start, text: "Start n1 and n3 with their data.")]
        let remedied = report(Self.leaderless(lost) { $0.diagnosis = diagnosis }).verdict.advice
        diagnosis.steps = []
        diagnosis.cause = .misdirected
        #expect(!remedied.contains("Start") && remedied.hasSuffix("Local reads still work but may be stale."))
        let others = [
            Self.leaderless([:]), Self.leaderless(["n1": .unreachable]), Self.leaderless(["n1": .unreachable, "n3": .notServing]),
            Self.leaderless(lost) { $0.diagnosis = diagnosis },
        ]
        for status in others { #expect(!report(status).verdict.advice.contains("recovery.md")) }
    }

    @Test("A member that has answered this client is not to be started")
    func running() {
        let leader = Self.status("n1", knowing: { $0.problems = ["n3": .unreachable, "n4": .unreachable] })
        let advice = report(leader, Self.status("n3") { $0.leader = "" }, silent: ["n4"]).verdict.advice
        #expect(advice.contains("Start n4, or check the network. n3 runs, but the others cannot connect to it"))
    }

    @Test("A replaced disk that only a follower has seen is not to be started")
    func replacedDisk() {
        let leader = Self.status("n1", knowing: { $0.problems = ["n2": .unreachable] })
        let advice = report(leader, Self.status("n3", knowing: { $0.problems = ["n2": .replacedDisk] })).verdict.advice
        #expect(advice.contains("remove-server n2") && !advice.contains("Start"))
    }

    @Test("Certificates within a day of their end degrade the verdict, and each is named", arguments: [-5, 3_600, 90_000])
    func expiry(seconds: Int) {
        let expiring = ["n2", "n3"].map { Self.status($0) { $0.certificateSecondsLeft = seconds } }
        let report = report(Self.status("n1"), expiring[0], expiring[1])
        let isNear = seconds < 90_000
        #expect(report.verdict.condition == (isNear ? .certificateExpiring : .healthy) && report.exitCode == .done)
        #expect(["n2", "n3"].allSatisfy { report.lines()[0].contains("the certificate of \($0)") == isNear })
    }

    @Test("The best informed member decides")
    func choice() {
        let leader = Self.status("n1", knowing: { $0.problems = ["n3": .unreachable] })
        #expect(report(Self.status("n3") { $0.leader = "" }, leader, Self.status("n2")).verdict.reason == leader.health?.reason)
        #expect(report(Self.status("n1"), Self.status("n2", knowing: { $0.whyNotReady = "it lags" })).verdict.level == .degraded)
        #expect(report(Self.status("n5") { $0.isRemoved = true }, Self.status("n1")).verdict.level == .healthy)
        #expect(report(Self.status("n1"), silent: ["n2"]).lines().last == "This client cannot reach n2.")
    }

    @Test(
        "A wrong clock is named, and changes no verdict", arguments: [(7_600, "8 s ahead"), (-7_199_990, "120 min behind"), (.min, "days")])
    func clocks(offsetMs: Int64, text: String) {
        let report = report(Self.status("n1") { $0.wrongClocks = [Wire.ClockOffset(name: "n2", offsetMs: offsetMs)] })
        #expect(report.lines()[0].hasPrefix("healthy: ") && report.exitCode == .done)
        #expect(report.lines()[0].contains("the clock of n2 is") && report.lines()[0].contains(text))
    }

    @Test("Each lossy link is named once, whichever members know of it")
    func links() {
        let first = Wire.LossyLink(sender: "n1", receiver: "n2")
        let second = Wire.LossyLink(sender: "n3", receiver: "n1")
        let report = report(
            Self.status("n1"), Self.status("n2") { $0.lossyLinks = [first] },
            Self.status("n3") { $0.lossyLinks = [second, first] })
        #expect(report.lines()[0].hasPrefix("degraded: ") && report.exitCode == .done)
        #expect(
            report.lines()[0].split(separator: "; ").dropFirst().sorted() == [
                "the link from n1 to n2 loses large messages: check its MTU", "the link from n3 to n1 loses large messages: check its MTU",
            ])
    }

    @Test("A rival fails the check, whether a member or only the client sees it")
    func rivals() {
        var diagnosis = Diagnosis()
        diagnosis.rivals = [.init(name: "n3", cluster: 8, isHeld: false)]
        let witness = Self.status("n2") {
            $0.rivals = "a rival answers"
            $0.diagnosis = diagnosis
        }
        for other in [witness, Self.status("n2") { $0.clusterID = 8 }] {
            let report = report(Self.status("n1"), other)
            #expect(report.verdict.title == "Rival cluster" && report.exitCode == .clusterError)
        }
    }

    @Test("Held members degrade a cluster, and are no rival", arguments: [true, false])
    func heldMembers(isHeld: Bool) {
        var diagnosis = Diagnosis()
        diagnosis.rivals = [.init(name: "n8", cluster: 8, isHeld: true), .init(name: "n9", cluster: 8, isHeld: isHeld)]
        let leader = Self.status("n1") {
            $0.diagnosis = diagnosis
            $0.rivals = isHeld ? "" : "a rival answers"
        }
        let report = report(leader, Self.status("n2"))
        #expect(report.verdict.level == .degraded && report.verdict.condition == (isHeld ? .heldMembers : .rival))
        #expect(report.exitCode == (isHeld ? .done : .clusterError) && report.json.text.contains(#""rival":\#(!isHeld)"#))
        #expect(report.verdict.advice.contains("see different data") == !isHeld)
    }
}
