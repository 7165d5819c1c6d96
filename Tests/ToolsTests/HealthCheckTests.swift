import Base
import Client
import Consensus
import Console
import Testing
import Wire

@testable import CLI

@Suite("The verdict on health")
struct HealthCheckTests {
    /// Three voters, of which n1 leads, and the learner n4.
    private static func status(_ name: String, _ change: (inout HealthCheck) -> Void = { _ in }) -> Wire.Status {
        var check = HealthCheck(Wire.Status())
        check.status.name = name
        check.status.role = name == "n1" ? .leader : .follower
        check.status.leader = "n1"
        check.status.clusterID = 7
        check.status.members = (1...4).map {
            Configuration.Member(id: MemberID($0), name: "n\($0)", address: "h:\($0)", standing: $0 < 4 ? .voter : .learner)
        }
        change(&check)
        check.status.health = check.verdict
        return check.status
    }

    private func report(_ statuses: Wire.Status..., silent: [String] = []) -> HealthReport {
        let endpoint = Endpoint(host: "h", port: 1)
        return HealthReport(
            statuses.map { MemberReport(name: $0.name, endpoint: endpoint, answer: .success($0), roundTrip: .zero) }
                + silent.map { MemberReport(name: $0, endpoint: endpoint, answer: .failure(ClientError(.noAnswer)), roundTrip: .zero) })
    }

    @Test("Each condition has its level, reason and next step, and survives the wire")
    func conditions() throws {
        var archive = Wire.ArchiveStatus()
        archive.lagMs = 90_000
        let slow = Wire.SlowMember(name: "n2", slowness: Slowness(.disk, time: .seconds(1)))
        let table: [(String, (inout HealthCheck) -> Void, ClusterHealth.Level, String, String)] = [
            ("n1", { _ in }, .healthy, "all 4 members", "can lose 1 voter"),
            ("n1", { $0.problems = ["n4": .unreachable] }, .degraded, "n4 is unreachable", "can lose 1 voter"),
            ("n1", { $0.problems = ["n2": .notServing] }, .degraded, "n2 is running but not", "would cause an outage"),
            ("n1", { $0.problems = ["n2": .behind, "n3": .behind] }, .degraded, "n2 and n3 are not up to date", "Wait for"),
            ("n1", { $0.problems = ["n2": .unreachable, "n3": .notServing] }, .down, "quorum", "Start n2"),
            ("n1", { $0.problems = ["n2": .diskFull] }, .degraded, "disk space", "Free disk space on n2"),
            ("n1", { $0.problems = ["n2": .diskFull, "n3": .unreachable] }, .down, "disk space", "Reads work, but"),
            ("n1", { ($0.status.storeBytes, $0.status.quotaBytes) = (5, 5) }, .degraded, "quota", "delete keys"),
            ("n1", { $0.status.slowMembers = [slow] }, .degraded, "slow disk", "Check n2"),
            ("n1", { $0.status.archive = archive }, .degraded, "90 s behind", "storage"),
            ("n2", { $0.whyNotReady = "it lags" }, .degraded, "it lags", "log of n2"),
            ("n2", { $0.problems = ["n1": .unreachable] }, .down, "no leader", "wait for the next leader"),
            ("n2", { ($0.status.leader, $0.hasLostLeader) = ("", true) }, .down, "quorum", "Check the network"),
            ("n2", { $0.status.isRemoved = true }, .down, "removed", "Stop it"),
        ]
        for (name, change, level, reason, advice) in table {
            let codec = Wire.Codec()
            let status = Self.status(name, change)
            let health = try #require(status.health)
            #expect(health.level == level && health.reason.contains(reason) && health.advice.contains(advice), "\(health)")
            #expect(report(status).exitCode == (level == .down ? .clusterError : .done))
            let decoded = try codec.encode(status).withSpan { try codec.decodeStatus($0) }
            #expect(decoded.health == health)
        }
    }

    @Test("The best informed member decides")
    func choice() {
        let leader = Self.status("n1") { $0.problems = ["n3": .unreachable] }
        #expect(report(Self.status("n3") { $0.status.leader = "" }, leader, Self.status("n2")).verdict == leader.health)
        #expect(report(Self.status("n1"), Self.status("n2") { $0.whyNotReady = "it lags" }).verdict.level == .degraded)
        #expect(report(Self.status("n5") { $0.status.isRemoved = true }, Self.status("n1")).verdict.level == .healthy)
        #expect(report(Self.status("n1"), silent: ["n2"]).lines.last == "This client cannot reach n2.")
    }

    @Test(
        "A wrong clock is named, and changes no verdict", arguments: [(7_600, "8 s ahead"), (-7_199_990, "120 min behind"), (.min, "days")])
    func clocks(offsetMs: Int64, text: String) {
        let report = report(Self.status("n1") { $0.status.wrongClocks = [Wire.ClockOffset(name: "n2", offsetMs: offsetMs)] })
        #expect(report.lines[0].hasPrefix("healthy: ") && report.exitCode == .done)
        #expect(report.lines[0].contains("the clock of n2 is") && report.lines[0].contains(text))
    }

    @Test("Each lossy link is named once, whichever members know of it")
    func links() {
        let first = Wire.LossyLink(sender: "n1", receiver: "n2")
        let second = Wire.LossyLink(sender: "n3", receiver: "n1")
        let report = report(
            Self.status("n1"), Self.status("n2") { $0.status.lossyLinks = [first] },
            Self.status("n3") { $0.status.lossyLinks = [second, first] })
        #expect(report.lines[0].hasPrefix("degraded: ") && report.exitCode == .done)
        #expect(
            report.lines[0].split(separator: "; ").dropFirst().sorted() == [
                "the link from n1 to n2 loses large messages: check its MTU", "the link from n3 to n1 loses large messages: check its MTU",
            ])
    }

    @Test("A rival fails the check, whether a member or only the client sees it")
    func rivals() {
        for other in [Self.status("n2") { $0.status.rivals = "a rival answers" }, Self.status("n2") { $0.status.clusterID = 8 }] {
            let report = report(Self.status("n1"), other)
            #expect(report.verdict.title == "Rival cluster" && report.exitCode == .clusterError)
        }
    }

    @Test("The client judges for an older member")
    func olderMembers() {
        var old = Self.status("n1")
        old.health = nil
        #expect([[], ["n2"], ["n2", "n3"]].map { report(old, silent: $0).verdict.level } == [.healthy, .degraded, .down])
    }
}
