import Base
import Consensus
import Health
import Keyspace
import Testing
import VirtualDisk

@testable import Node
@testable import Replica

extension VirtualCluster {
    fileprivate func verdict(of member: VirtualMember) -> ClusterHealth { member.replica!.node.healthCheck(at: now).verdict }

    fileprivate func writes(at member: VirtualMember, bytes: Int = 1) -> Bool {
        let id = write(.set(key: "k", value: .data(Bytes([UInt8](repeating: 1, count: bytes)))), at: member.number)
        return answer(to: id, at: member.number)?.outcome != nil
    }

    fileprivate func reads(at member: VirtualMember, _ freshness: Freshness = .linearizable) -> Bool {
        answer(to: read(.get(key: "k"), at: member.number, freshness), at: member.number)?.outcome != nil
    }

    fileprivate func fill(_ full: [VirtualMember], through leader: VirtualMember) {
        for member in full { member.disk.capacity = member.disk.used }
        for _ in 0..<400 where !full.allSatisfy({ $0.replica!.replica.isDiskFull }) {
            guard writes(at: leader, bytes: 1_000) else { return }
        }
    }
}

// The simulator checks the verdicts' levels under random illnesses. These tests check their words.
@Suite("Verdicts on health, and what clients get")
struct HealthVerdictTests {
    private let cluster = VirtualCluster(3)
    private let leader: VirtualMember
    private let second: VirtualMember
    private let third: VirtualMember

    init() {
        leader = cluster.readyLeader()
        second = cluster[leader.number % 3 + 1]
        third = cluster[second.number % 3 + 1]
    }

    private func names(_ members: VirtualMember...) -> String { members.map { "n\($0.number)" }.sorted().listed }

    @Test("two hung disks are an outage at every member once a write has waited, and until it commits", arguments: [false, true])
    func hungMajority(includesLeader: Bool) {
        let other = includesLeader ? leader : third
        second.isDiskHung = true
        other.isDiskHung = true
        #expect(!cluster.writes(at: third))
        #expect(cluster.members.allSatisfy { cluster.verdict(of: $0).title == "Writes stalled" })
        #expect(cluster.members.allSatisfy { $0.replica!.node.whyNotReady == nil })
        let advice = "Reads work through \(names(leader)), but writes fail. Check the disk of \(names(second, other))."
        #expect(cluster.verdict(of: leader).advice == advice)
        #expect(cluster.reads(at: leader))
        second.isDiskHung = false
        other.isDiskHung = false
        cluster.run(for: .seconds(2))
        #expect(cluster.members.allSatisfy { cluster.verdict(of: $0).level != .down })
    }

    @Test("an idle cluster stays healthy without writing")
    func idle() {
        let last = leader.replica!.replica.logEnds.last
        cluster.run(for: .seconds(20))
        #expect(cluster.members.allSatisfy { cluster.verdict(of: $0).level == .healthy })
        #expect(leader.replica!.replica.logEnds.last == last)
    }

    @Test("disks that take seconds for each sync are no outage")
    func slowDisks() {
        for member in cluster.members { member.diskTime = .seconds(3) }
        for _ in 0..<100 {
            cluster.write(.set(key: "k", value: .data("v")), at: leader.number)
            cluster.run(for: .milliseconds(250))
            #expect(cluster.members.allSatisfy { cluster.verdict(of: $0).level != .down })
        }
    }

    @Test("a member with a hung disk is no spare voter")
    func oneHung() {
        second.isDiskHung = true
        #expect(cluster.writes(at: leader))
        cluster.run(for: .seconds(4))
        let service = "Reads and writes work through \(names(leader, third)). Losing a voter would cause an outage."
        #expect(cluster.verdict(of: leader).advice.hasPrefix(service))
        #expect(cluster.writes(at: third) && cluster.reads(at: third))
        cluster.isolate(third.number)
        #expect(!cluster.writes(at: leader))
        let reason = cluster.verdict(of: leader).reason
        #expect(reason.contains("\(names(third)) is unreachable") && reason.contains("\(names(second)) is waiting for a stalled disk"))
    }

    @Test("reads are not promised under a leader that has committed nothing")
    func noFirstCommit() {
        cluster.lets = { !$0.hasEntries }
        cluster.ask(leader.number, .transferLeadership(to: second.id))
        cluster.run(for: .milliseconds(200))
        #expect(second.role == .leader && cluster.verdict(of: second).condition == .electing)
        for member in cluster.members { member.isDiskHung = true }
        cluster.lets = { _ in true }
        cluster.run(for: .seconds(8))
        #expect(cluster.verdict(of: second).advice.hasPrefix("Writes and consistent reads fail."))
        #expect(!cluster.reads(at: second))
    }

    @Test("a full member is not named for reads, and two are an outage at the third too")
    func fullDisks() {
        cluster.fill([second], through: leader)
        #expect(cluster.writes(at: third) && cluster.reads(at: third) && !cluster.reads(at: second))
        #expect(cluster.verdict(of: leader).advice.hasPrefix("Reads and writes work through \(names(leader, third))."))
        cluster.fill([leader], through: leader)
        #expect(!cluster.writes(at: third))
        cluster.run(for: .seconds(8))
        #expect(cluster.members.allSatisfy { cluster.verdict(of: $0).level == .down })
        let current = cluster.electLeader()
        #expect(cluster.verdict(of: current).advice.hasPrefix("Reads work through \(names(current)), but") && cluster.reads(at: current))
    }

    @Test("a member without a majority serves local reads only")
    func cutOff() {
        cluster.isolate(second.number)
        cluster.run(for: .seconds(4))
        let verdict = cluster.verdict(of: second)
        #expect(verdict.title == "No majority" && verdict.advice.contains("Local reads still work"))
        #expect(cluster.reads(at: second, .local) && !cluster.reads(at: second) && !cluster.writes(at: second))
    }

    @Test("a newcomer without data promises no local reads")
    func newcomer() {
        let cluster = VirtualCluster(3, newcomers: 1)
        cluster.isolate(4)
        cluster.run(for: .seconds(3))
        #expect(cluster.verdict(of: cluster[4]).level == .down && !cluster.verdict(of: cluster[4]).advice.contains("Local reads"))
    }

    @Test("a member that has greeted with another disk is not to be started")
    func replacedDisk() {
        var empty = second.replica!.node.hello(to: 0)
        (empty.cluster, empty.from) = (0, 99)
        leader.input.heard += [.disconnected(second.id), .greetedBy(empty)]
        cluster.run(for: .milliseconds(10))
        let verdict = cluster.verdict(of: leader)
        #expect(verdict.steps.map(\.kind).contains(.replace) && !verdict.advice.contains("Start"), "\(verdict)")
    }

    @Test("a refused certificate is named until an attempt fails otherwise")
    func certificate() {
        leader.input.heard += [.disconnected(second.id), .connectFailed(second.id, tlsFailure: "expired")]
        cluster.run(for: .milliseconds(10))
        #expect(cluster.verdict(of: leader).reason.hasSuffix("\(names(second)) is running, but TLS fails (expired)"))
        leader.input.heard.append(.connectFailed(second.id, tlsFailure: nil))
        cluster.run(for: .milliseconds(10))
        #expect(cluster.verdict(of: leader).reason.hasSuffix("\(names(second)) is unreachable"))
    }
}
