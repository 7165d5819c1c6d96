import Base
import Consensus
import Health
import Testing

@Suite("The archive in a verdict on health")
struct ArchiveHealthTests {
    /// n1 leads, and n4 is a learner. `change` applies to the settings of `odd`; without it, they are unknown.
    private func check(on name: String = "n1", odd: String, _ change: ((inout ArchiveSettings) -> Void)?) -> HealthCheck {
        let members = (1...4).map {
            Configuration.Member(id: MemberID($0), name: "n\($0)", address: "n\($0):1", standing: $0 == 4 ? .learner : .voter)
        }
        var check = HealthCheck(of: name, among: members, leader: "n1", term: 1)
        var settings = ArchiveSettings()
        settings.url = "file:///a"
        for member in members where member.name != odd { check.policies[member.name] = MemberPolicy(archive: settings) }
        change?(&settings)
        if change != nil { check.policies[odd] = MemberPolicy(archive: settings) }
        return check
    }

    @Test("Every difference among voters is named, by every member")
    func differences() {
        let table: [(change: (inout ArchiveSettings) -> Void, fact: String)] = [
            ({ $0 = ArchiveSettings() }, "--archive is missing on n3"),
            ({ $0.url = "file:///b" }, "--archive is file:///a on n1 and n2, but file:///b on n3"),
            ({ $0.keyID = "ab" }, "--archive-key-file is missing on n1 and n2, but key ab on n3"),
            ({ $0.retentionMs = 9_000 }, "--archive-retention is 0 s on n1 and n2, but 9 s on n3"),
            ({ $0.intervalMs = 100 }, "--archive-interval is 0 ms on n1 and n2, but 100 ms on n3"),
            ({ $0.restores = true }, "--archive-restore is missing on n1 and n2, but set on n3"),
        ]
        for (change, fact) in table {
            for name in ["n1", "n2", "n3"] {
                var check = check(on: name, odd: "n3", change)
                #expect(check.verdict.level == .degraded && check.verdict.reason.hasSuffix(fact), "\(check.verdict)")
                check.problems["n4"] = .unreachable
                #expect(check.verdict.reason.hasSuffix(fact))
            }
            #expect(check(odd: "n4", change).verdict.level == .healthy)
        }
    }

    @Test("A member that is starting, and a leader's own progress, are no difference")
    func noFalseAlarm() {
        #expect(check(odd: "n3", nil).verdict.level == .healthy)
        #expect(check(odd: "n1") { $0.firstUpload = 7 }.verdict.level == .healthy)
    }

    @Test("A follower's failing archive outranks a healthy leader")
    func follower() {
        var follower = check(on: "n2", odd: "n3", nil)
        follower.archive = ("access denied", 0, 0)
        #expect(follower.verdict.level == .degraded && follower.verdict.reason.hasSuffix("on n2: access denied"))
        #expect(follower.verdict.priority > check(odd: "n3", nil).verdict.priority)
    }
}
