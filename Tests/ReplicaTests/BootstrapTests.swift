import Base
import Consensus
import LogFormat
import Testing

@testable import Node

@Suite("A member that looks for its cluster")
struct BootstrapTests {
    private static let founders = ["n1=a:1", "n2=b:1", "n3=c:1"].compactMap { NamedAddress($0) }

    /// By the number in its name.
    private func member(_ number: Int, _ founders: [NamedAddress] = founders) -> Bootstrap {
        Bootstrap(Identity(member: MemberID(UInt64(number)), name: "n\(number)"), at: founders[number - 1].address, with: founders)
    }

    private func hello(_ member: UInt64, _ name: String, _ cluster: Configuration, index: Index = 0) -> Hello {
        Hello(
            cluster: cluster.clusterID, from: MemberID(member), to: 0, name: name, address: "x:1",
            configuration: PlacedConfiguration(index: index, configuration: cluster), version: "")
    }

    @Test("has found it when all founders have answered, and all come to the same")
    func meeting() throws {
        var members = (1...3).map { member($0) }
        for asker in members.indices {
            for (place, other) in members.indices.filter({ $0 != asker }).enumerated() {
                #expect(members[asker].result == nil)
                let complaint = members[asker].heard(.success(members[other].hello(to: 0)), from: place, now: .zero)
                #expect(complaint == nil)
            }
        }
        let found = try members.map { try #require(try $0.result?.get()) }
        #expect(Set(found.map(\.cluster)).count == 1)
        #expect(found[0].configuration.members.map(\.id) == [1, 2, 3])
    }

    @Test("asks whoever has not answered, one question at a time")
    func questions() {
        var one = member(1)
        var asked = [one.questions(now: .zero), one.questions(now: .zero + .seconds(9))]
        _ = one.heard(.success(member(2).hello(to: 0)), from: 0, now: .zero)
        _ = one.heard(.failure(CallFailure("no answer", isUndone: true)), from: 1, now: .zero)
        asked += [one.questions(now: .zero), one.questions(now: .zero + Bootstrap.pause)]
        #expect(asked == [[0, 1], [], [], [1]])
    }

    @Test("asks again a founder that it has met, and so finds the cluster that began without its knowing")
    func metBefore() throws {
        var (one, three) = (member(1), member(3))
        _ = three.heard(.success(one.hello(to: 0)), from: 0, now: .zero)
        for (place, other) in [member(2), three].enumerated() { _ = one.heard(.success(other.hello(to: 0)), from: place, now: .zero) }
        let begun = try #require(try one.result?.get())
        let asked = three.questions(now: .zero + Bootstrap.pauseOnceMet)
        #expect(asked == [0, 1])
        _ = three.heard(.success(hello(1, "n1", begun.configuration)), from: 0, now: .zero + Bootstrap.pauseOnceMet)
        #expect(try three.result?.get().cluster == begun.cluster)
    }

    @Test("waits for another answer of a founder that it met a while ago, and so takes its new id")
    func wipedMeanwhile() throws {
        var one = member(1)
        let later = Instant.zero + .milliseconds(500)
        _ = one.questions(now: .zero)
        _ = one.heard(.success(member(2).hello(to: 0)), from: 0, now: .zero)
        _ = one.heard(.success(member(3).hello(to: 0)), from: 1, now: later)
        let asked = one.questions(now: later + Bootstrap.pause)
        _ = one.heard(.failure(CallFailure("no answer", isUndone: true)), from: 0, now: later + Bootstrap.pause)
        #expect(one.result == nil && asked == [0])
        let wiped = Bootstrap(Identity(member: 9, name: "n2"), at: Self.founders[1].address, with: Self.founders)
        _ = one.heard(.success(wiped.hello(to: 0)), from: 0, now: later + .seconds(1))
        #expect(try one.result?.get().configuration[name: "n2"]?.id == 9)
    }

    @Test("does not begin one with those who were told of other members, and says once how they differ")
    func otherFounders() throws {
        var one = member(1)
        let others = ["n1=a:1", "n2=b:2", "n4=d:1"].compactMap { NamedAddress($0) }
        let complaint = one.heard(.success(member(2, others).hello(to: 0)), from: 0, now: .zero)
        #expect(complaint?.contains("n2 is at b:1 here and at b:2 for n2; n2 does not know n3; only n2 knows n4") == true)
        let again = one.heard(.success(member(2, others).hello(to: 0)), from: 0, now: .zero)
        #expect(again == nil)
        #expect(one.result == nil)
    }

    @Test("must not start when the cluster knows its name under another id: its disk was lost")
    func wipedDisk() {
        let cluster = Configuration(members: [
            .init(id: 1, name: "n1", address: "a:1"), .init(id: 2, name: "n2", address: "b:1"), .init(id: 3, name: "n3", address: "c:1"),
        ])
        var founder = Bootstrap(Identity(member: 9, name: "n3"), at: Self.founders[2].address, with: Self.founders)
        _ = founder.heard(.success(hello(1, "n1", cluster)), from: 0, now: .zero)
        guard case .failure(.identity) = founder.result else { return #expect(Bool(false), "it may start") }
        var newcomer = Bootstrap(Identity(member: 9, name: "n3"), at: Self.founders[2].address, joining: Self.founders[0].address)
        _ = newcomer.heard(.success(hello(1, "n1", cluster)), from: 0, now: .zero)
        guard case .failure(.identity) = newcomer.result else { return #expect(Bool(false), "it may start") }
    }

    @Test("joins the cluster of whoever it was told of, once that one has one")
    func joining() throws {
        var newcomer = Bootstrap(Identity(member: 9, name: "n9"), at: Self.founders[2].address, joining: Self.founders[0].address)
        let complaint = newcomer.heard(.success(member(1).hello(to: 0)), from: 0, now: .zero)
        #expect(complaint == "a:1 cannot be joined yet: it belongs to no cluster")
        let cluster = Configuration(members: [.init(id: 1, name: "n1", address: "a:1")])
        _ = newcomer.heard(.success(hello(1, "n1", cluster, index: 7)), from: 0, now: .zero)
        let found = try #require(try newcomer.result?.get())
        #expect(found.identity.cluster == cluster.clusterID)
        #expect(found.configuration.members.isEmpty)
    }

    @Test("takes the first configuration, which stands in no log, when it is a founder that was told to join")
    func founderThatJoins() throws {
        var founder = Bootstrap(Identity(member: 3, name: "n3"), at: Self.founders[2].address, joining: Self.founders[0].address)
        let cluster = Configuration(members: [.init(id: 1, name: "n1", address: "a:1"), .init(id: 3, name: "n3", address: "c:1")])
        _ = founder.heard(.success(hello(1, "n1", cluster)), from: 0, now: .zero)
        let found = try #require(try founder.result?.get())
        #expect(found.configuration == cluster)
    }
}
