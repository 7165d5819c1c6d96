import Base
import Consensus
import LogFormat
import Testing

@testable import Start

@Suite("A member that looks for its cluster")
struct BootstrapTests {
    private static let founders = ["n1=a:1", "n2=b:1", "n3=c:1"]

    /// By the number in its name.
    private func member(_ number: UInt64, _ founders: [String] = founders) -> Seeker {
        Seeker("n\(number)", id: MemberID(number), of: founders)
    }

    private func hello(_ member: UInt64, _ name: String, _ cluster: Configuration, index: Index = 0) -> Hello {
        Hello(
            cluster: cluster.clusterID, from: MemberID(member), to: 0, name: name, address: "x:1",
            configuration: PlacedConfiguration(index: index, configuration: cluster), version: "")
    }

    @Test("has found it when all founders have answered, and all come to the same")
    func meeting() {
        var members = (1...3).map { member($0) }
        let hellos = members.map(\.hello)
        for asker in members.indices {
            #expect(members[asker].ask([hellos[(asker + 1) % 3]]) == nil && members[asker].complaint == nil)
            #expect(members[asker].ask(hellos)?.members.map(\.id) == [1, 2, 3])
        }
        #expect(Set(members.map { $0.identity?.cluster }).count == 1)
    }

    @Test("asks each founder one question at a time, with a pause between them")
    func questions() {
        var one = member(1)
        var asked = [one.calls(at: .zero), one.calls(at: .zero + .seconds(9))]
        one.hear(nil, from: "n3")
        asked += [one.calls(at: .zero), one.calls(at: .zero + Roster.pause)]
        #expect(asked == [["n2", "n3"], [], [], ["n3"]])
    }

    @Test("asks again a founder that it has met, and so finds the cluster that began without its knowing")
    func metBefore() throws {
        var (one, three) = (member(1), member(3))
        three.ask([one.hello])
        one.ask([member(2).hello, three.hello])
        let begun = try #require(one.first)
        #expect(three.calls(at: .zero + Roster.pause) == ["n1", "n2"])
        three.ask([hello(1, "n1", begun)], at: 1)
        #expect(three.identity?.cluster == begun.clusterID)
    }

    @Test("waits for another answer of a founder that it met a while ago, and so takes its new id")
    func wipedMeanwhile() {
        var one = member(1)
        let later = Instant.zero + .milliseconds(500)
        one.hear(member(2).hello, from: "n2")
        one.hear(member(3).hello, from: "n3", at: later)
        one.decide()
        #expect(one.isSearching)
        one.hear(Seeker("n2", id: 9, of: Self.founders).hello, from: "n2", at: later + .seconds(1))
        one.decide()
        #expect(one.first?[name: "n2"]?.id == 9)
    }

    @Test("does not begin one with those who were told of other members, and says how they differ")
    func otherFounders() {
        var one = member(1)
        #expect(one.ask([member(2, ["n1=a:1", "n2=b:2", "n4=d:1"]).hello, member(3).hello]) == nil)
        #expect(one.complaint?.contains("n2 is at b:1 here and at b:2 for n2; n2 does not know n3; only n2 knows n4") == true)
    }

    @Test("must not start when the cluster knows its name under another id: its disk was lost", arguments: [nil, "a:1"])
    func wipedDisk(join: String?) {
        let cluster = Configuration(members: [
            .init(id: 1, name: "n1", address: "a:1"), .init(id: 2, name: "n2", address: "b:1"), .init(id: 3, name: "n3", address: "c:1"),
        ])
        var wiped = Seeker("n3", id: 9, of: Self.founders, join: join)
        wiped.ask([hello(1, "n1", cluster)])
        guard case .identity = wiped.refusal else { return #expect(Bool(false), "it may start") }
    }

    @Test("joins the cluster of whoever it was told of, once that one has one")
    func joining() {
        var newcomer = Seeker("n9", id: 9, of: [], join: "a:1")
        newcomer.ask([member(1).hello])
        #expect(newcomer.complaint == "a:1 cannot be joined yet: it belongs to no cluster")
        let cluster = Configuration(members: [.init(id: 1, name: "n1", address: "a:1")])
        #expect(newcomer.ask([hello(1, "n1", cluster, index: 7)])?.members.isEmpty == true)
        #expect(newcomer.identity?.cluster == cluster.clusterID)
    }

    @Test("takes the first configuration, which stands in no log, when it is a founder that was told to join")
    func founderThatJoins() {
        var founder = Seeker("n3", id: 3, of: Self.founders, join: "a:1")
        let cluster = Configuration(members: [.init(id: 1, name: "n1", address: "a:1"), .init(id: 3, name: "n3", address: "c:1")])
        #expect(founder.ask([hello(1, "n1", cluster)]) == cluster)
    }
}
