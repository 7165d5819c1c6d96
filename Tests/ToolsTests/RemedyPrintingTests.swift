import Base
import Client
import GRPC
import Testing
import Wire

@testable import CLI
@testable import Console

@Suite("Which remedies the command line prints")
struct RemedyPrintingTests {
    private static let first = "rebuild-00000000000a"
    private static let second = "rebuild-00000000000b"
    private static let follow = "\(FollowCode(8, replacing: 7))"

    /// A member that gives no status.
    private func held(_ name: String, of cluster: ClusterID = 7, _ remedy: String, cause: String = "it is held") -> MemberReport {
        let endpoint = Endpoint(host: name, port: 1)
        let attempt = ClientError.Attempt(endpoint: endpoint, reason: Advice(for: cluster, remedy).appended(to: cause), count: 1)
        var report = MemberReport(
            name: name, endpoint: endpoint, answer: .failure(ClientError(.noAnswer, attempts: [attempt])), roundTrip: .zero)
        report.presence = .notServing
        return report
    }

    private func serving(_ name: String, of cluster: ClusterID = 7, _ change: (inout Wire.Status) -> Void = { _ in }) -> MemberReport {
        var status = Wire.Status()
        status.name = name
        status.leader = name
        status.clusterID = cluster
        status.health = ClusterHealth(.healthy, title: "Healthy", reason: "it leads", advice: "Reads and writes work.", priority: 40)
        change(&status)
        return MemberReport(name: name, endpoint: Endpoint(host: name, port: 1), answer: .success(status), roundTrip: .zero)
    }

    private func chosen(_ reports: MemberReport...) -> [String] { Remedies.chosen(among: reports).map(\.text) }

    @Test("One remedy stands for all whose codes it contains")
    func duplicates() {
        let both = "\(Self.first) or \(Self.second)."
        #expect(chosen(held("n1", "Use \(Self.first)."), held("n2", "Take \(Self.first).")) == ["Use \(Self.first)."])
        #expect(chosen(held("n1", "Wait."), held("n2", Self.first), held("n3", both)) == [both])
        #expect(chosen(held("n1", "Wait."), held("n2", "Wait more."), held("n3", of: 9, "Start n4.")) == ["Wait.", "Start n4."])
        #expect(chosen(held("n1", of: 5, Self.first), held("n2", of: 5, "Wait."), held("n3", both)) == [both])
    }

    @Test("A leader or a successor hides a cluster's remedy, but no follow code")
    func hidden() {
        #expect(chosen(serving("n1"), held("n2", Self.first)).isEmpty)
        #expect(chosen(serving("n1", of: 8), held("n2", Self.first)) == [Self.first])
        #expect(chosen(serving("n1"), held("n2", Self.follow)) == [Self.follow])
        let rebuilt = serving("n1", of: 8) { $0.remedy = "\(Advice(for: 8, Self.follow))" }
        #expect(chosen(rebuilt, held("n2", Self.first), held("n3", of: 9, Self.second)) == [Self.follow, Self.second])
    }

    @Test("Members that offer different rebuilds get no code")
    func disagreement() {
        let reports = [held("n1", Self.first), held("n2", Self.second), held("n3", "Wait.")]
        let remedies = Remedies.chosen(among: reports)
        #expect(remedies.count == 1 && remedies[0].text.hasPrefix("n1 and n2 offer different rebuilds"))
        for style in [Style.plain, .json] {
            #expect(!String(decoding: ClusterPrinter(style).status(reports).output, as: UTF8.self).contains("rebuild-"))
        }
    }

    @Test("Causes and the remedy are printed once, wrapped between words, and as text", arguments: [20, 60, 100])
    func wrapping(width: Int) {
        let cause = "no leader is known: " + String(repeating: "n3 cannot be reached, ", count: 9) + "and that is all"
        let remedy = String(repeating: "Stop it. ", count: 30) + "Use \(Self.follow)\u{1b}[2J."
        let reports = [held("n1", remedy, cause: cause), held("n2", remedy, cause: cause)]
        let lines = HealthReport(reports).lines(width: width).dropFirst(2)
        #expect(lines.allSatisfy { $0.count <= width || $0.split(separator: " ").count == 1 })
        let text = lines.flatMap { $0.split(separator: " ") }.joined(separator: " ")
        #expect(text.hasPrefix("n1, n2: \(cause) ") && text.ranges(of: Self.follow).count == 1 && !text.contains("\u{1b}"))
        let rows = String(decoding: ClusterPrinter(.plain).status(reports).output, as: UTF8.self).split(separator: "\n").prefix(3)
        #expect(rows.allSatisfy { $0.count <= 100 } && rows[1].contains("not serving: no leader is known"))
    }

    @Test("JSON has causes and remedies as values")
    func json() {
        let remedy = #""remedies":[{"cluster_id":"0000000000000007","text":"Use \#(Self.first).","codes":["\#(Self.first)"]}]}"#
        let json = HealthReport([held("n1", "Use \(Self.first).")]).json.text
        #expect(json.hasSuffix(#""causes":[{"members":["n1"],"text":"it is held"}],"# + remedy))
    }

    @Test("An earlier release's advice to force is left out beside a working quorum")
    func earlierRelease() {
        let old = serving("n3") {
            $0.leader = ""
            $0.health = nil
            $0.obstacle = "no leader is known: n1 cannot be reached. Start them with their data, or restart n3 with --force-new-cluster"
        }
        #expect(HealthReport([old]).lines(width: 200).last?.hasSuffix("--force-new-cluster") == true)
        #expect(HealthReport([serving("n1"), old]).lines().last == "n3: no leader is known: n1 cannot be reached")
    }

    @Test("A sign-in that cannot commit is a verdict, and a wrong password is none")
    func signIn() {
        let full = ClientError(.rejected(Status(.resourceExhausted, "full", reason: .diskFull)))
        let wrong = ClientError(.rejected(Status(.unauthenticated, "wrong", reason: .wrongPassword)))
        #expect(full.isOutage && ClientError(.noAnswer).isOutage && !wrong.isOutage)
        var member = held("n1", "")
        member.presence = .wantsSignIn
        #expect(HealthReport([member], signInFailure: full).verdict.title == "Disk full")
        #expect(HealthReport([member], signInFailure: ClientError(.noAnswer)).verdict.level == .down)
        #expect(ClusterPrinter(.plain).status([member], signInFailure: full).code == .clusterError)
        member.presence = .unreachable
        #expect(HealthReport([member], signInFailure: ClientError(.noAnswer)).exitCode == .noAnswer)
    }
}
