import Base
import Consensus
import Keyspace
import Testing

@testable import Replica

@Suite("Changes of members")
struct MembershipTests {
    private func member(_ number: Int, _ standing: Configuration.Standing = .voter) -> Configuration.Member {
        .init(id: MemberID(UInt64(number)), name: "n\(number)", address: "h:\(number)", standing: standing)
    }

    private func change(_ cluster: VirtualCluster, _ change: MemberChange, within limit: Interval = .seconds(10)) -> Answer.Result? {
        guard let leader = cluster.leader else { return nil }
        return cluster.answer(to: cluster.ask(leader.number, .changeMembers(change)), at: leader.number, within: limit)
    }

    @Test("a newcomer catches up, votes, and the request is answered when it does; then every original one is replaced")
    func replaceAll() throws {
        let cluster = VirtualCluster(3, newcomers: 3)
        _ = cluster.electLeader()
        for number in 0..<200 { cluster.write(.set(key: "k", value: .data(Bytes(utf8: "\(number)"))), at: cluster.leader!.number) }
        cluster.run(for: .seconds(1))
        for number in 1...3 {
            let grown = try #require(change(cluster, .add(member(number + 3)))?.members)
            #expect(grown[MemberID(UInt64(number + 3))]?.isVoter == true && grown.voters.count == 4)
            cluster.run(until: { cluster.leader != nil })
            let shrunk = try #require(change(cluster, .remove(name: "n\(number)"))?.members)
            #expect(shrunk.voters.count == 3 && shrunk[name: "n\(number)"] == nil)
            cluster.run(until: { cluster.leader != nil && cluster.leader!.number != number })
        }
        cluster.run(for: .seconds(2))
        let leader = try #require(cluster.leader)
        #expect(leader.number > 3 && leader.replica!.replica.configuration.voters == [4, 5, 6])
        let id = cluster.write(.set(key: "k", value: .data("last")), at: leader.number)
        #expect(cluster.answer(to: id, at: leader.number)?.outcome?.revision == 202)
        cluster.run(for: .seconds(1))
        for member in cluster.members[3...] { #expect(member.replica!.replica.revision == 202) }
        // Two of those that left while others led were told.
        #expect(cluster.members[..<3].contains { $0.replica!.replica.isRemoved })
    }

    @Test("a newcomer and an operator may ask for the same: both hear when it votes")
    func askedTwice() throws {
        let cluster = VirtualCluster(3, newcomers: 1)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        cluster.isolate(4)
        let first = cluster.ask(leader.number, .changeMembers(.add(member(4))))
        cluster.run(for: .milliseconds(100))
        let second = cluster.ask(leader.number, .changeMembers(.add(member(4))))
        cluster.run(for: .milliseconds(100))
        cluster.heal()
        for id in [first, second] {
            #expect(cluster.answer(to: id, at: leader.number)?.members?[4]?.isVoter == true)
        }
    }

    @Test("a newcomer that is dead keeps no other change of members waiting, and can be removed again")
    func deadNewcomer() throws {
        let cluster = VirtualCluster(3, newcomers: 2)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        cluster.isolate(4)
        let dead = cluster.ask(leader.number, .changeMembers(.add(member(4))))
        let next = cluster.ask(leader.number, .changeMembers(.add(member(5))))
        let before = cluster.now
        #expect(cluster.answer(to: next, at: leader.number)?.members?[5]?.isVoter == true)
        #expect(change(cluster, .setPriority(0, name: "n5"))?.members?.voters.count == 4)
        #expect(change(cluster, .remove(name: "n4"))?.members?[4] == nil)
        #expect(cluster.now - before < .seconds(2), "\(cluster.now - before)")
        #expect(cluster.answer(to: dead, at: leader.number)?.failure == .newcomerRemoved)
    }

    @Test(
        "with one of three members dead a live one cannot be removed, unless it is forced; the dead one can",
        arguments: [Interval.zero, .seconds(2)])
    func deadMember(silence: Interval) throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let (live, dead) = (leader.number % 3 + 1, (leader.number + 1) % 3 + 1)
        cluster.isolate(dead)
        cluster.run(for: silence)
        let refusal = try #require(change(cluster, .remove(name: "n\(live)"))?.failure)
        #expect(refusal.code == .failedPrecondition && refusal.notApplied && refusal.message.contains("n\(dead)"), "\(refusal)")
        #expect(leader.replica!.replica.configuration.voters.count == 3)
        #expect(change(cluster, .remove(name: "n\(dead)"))?.members?.voters.count == 2)
        cluster.isolate(live)
        // Who knows that the other comes back may go on.
        let forced = cluster.ask(leader.number, .changeMembers(.remove(name: "n\(leader.number)", isForced: true)))
        cluster.run(for: .milliseconds(100))
        cluster.heal()
        #expect(cluster.answer(to: forced, at: leader.number)?.members?.voters == [MemberID(UInt64(live))])
    }

    @Test("beside a member whose disk hangs a healthy one is removed only once that disk writes again", arguments: [false, true])
    func hungMember(isHealthyOneStopped: Bool) throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .seconds(1))
        let (healthy, hung) = (leader.number % 3 + 1, (leader.number + 1) % 3 + 1)
        cluster[hung].isDiskHung = true
        if isHealthyOneStopped { cluster.isolate(healthy) }
        cluster.run(for: .seconds(2))
        let refusal = try #require(change(cluster, .remove(name: "n\(healthy)"), within: .seconds(20))?.failure)
        #expect(refusal.notApplied && refusal.message.contains("n\(hung) cannot write"), "\(refusal)")
        #expect(leader.replica!.replica.configuration.voters.count == 3)
        let again = cluster.ask(leader.number, .changeMembers(.remove(name: "n\(healthy)")))
        cluster.run(for: .seconds(2))
        cluster[hung].isDiskHung = false
        #expect(cluster.answer(to: again, at: leader.number)?.members?.voters.count == 2)
    }

    @Test("a change that waits behind another asks for no turn in the past")
    func queuedChange() {
        let cluster = VirtualCluster(3, newcomers: 1)
        let leader = cluster.electLeader()
        cluster.run(for: .seconds(1))
        cluster[leader.number % 3 + 1].isDiskHung = true
        cluster.ask(leader.number, .changeMembers(.remove(name: "n\((leader.number + 1) % 3 + 1)")))
        cluster.ask(leader.number, .changeMembers(.add(member(4, .learner))))
        cluster.run(for: .seconds(2))
        #expect(leader.replica!.replica.membership.count == 2 && leader.deadline > cluster.now)
    }

    @Test("a dead member is removed though another disk takes six seconds")
    func deadBesideSlow() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let (slow, dead) = (leader.number % 3 + 1, (leader.number + 1) % 3 + 1)
        cluster.run(for: .seconds(1))
        cluster.isolate(dead)
        cluster.run(for: .seconds(2))
        cluster[slow].isDiskHung = true
        let asked = cluster.ask(leader.number, .changeMembers(.remove(name: "n\(dead)")))
        cluster.run(for: .seconds(6))
        cluster[slow].isDiskHung = false
        #expect(cluster.answer(to: asked, at: leader.number)?.members?.voters.count == 2)
    }

    @Test("a member that was removed does not come back with the disk that it had")
    func removedForGood() throws {
        let cluster = VirtualCluster(3, newcomers: 1)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let gone = leader.number % 3 + 1
        cluster.isolate(gone)
        #expect(change(cluster, .remove(name: "n\(gone)"))?.members?.voters.count == 2)
        cluster.heal()
        let refusal = try #require(change(cluster, .add(member(gone)))?.failure)
        #expect(refusal.message.contains("empty data directory"), "\(refusal)")
        // Another one may have its name. A snapshot and a restart keep the memory of the first.
        let newcomer = Configuration.Member(id: 4, name: "n\(gone)", address: "h:\(gone)")
        #expect(change(cluster, .add(newcomer))?.members?[4]?.isVoter == true)
        let knows = leader.replica!.replica.hasRemoved(MemberID(UInt64(gone)))
        #expect(knows)
        // It missed the change: the others tell it.
        cluster[gone].turn.removedAt = 2
        cluster.run(for: .seconds(2))
        let isRemoved = cluster[gone].replica!.replica.isRemoved
        #expect(isRemoved && cluster[gone].role == .follower)
    }

    @Test("changes that are asked for at the same time are made one after the other")
    func manyAtOnce() {
        let cluster = VirtualCluster(3, newcomers: 3)
        let leader = cluster.electLeader()
        let asked = (4...6).map { cluster.ask(leader.number, .changeMembers(.add(member($0)))) }
        for id in asked { #expect(cluster.answer(to: id, at: leader.number)?.members != nil) }
        #expect(leader.replica!.replica.configuration.voters.count == 6)
    }

    @Test("what cannot be done is refused in words")
    func refusals() throws {
        let cluster = VirtualCluster(3, newcomers: 2)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        func refusal(_ step: MemberChange) -> Failure? { change(cluster, step)?.failure }
        #expect(refusal(.remove(name: "n9"))?.message == "no member is called n9")
        #expect(refusal(.add(.init(id: 9, name: "n1", address: "h:9")))?.code == .failedPrecondition)
        let follower = cluster.members.first { $0.number != leader.number }!
        let asked = cluster.ask(follower.number, .changeMembers(.remove(name: "n1")))
        #expect(cluster.answer(to: asked, at: follower.number)?.failure == .notLeader)
        // The newcomer cannot be reached: the caller hears what holds it back.
        cluster.isolate(4)
        let late = cluster.ask(
            leader.number, .changeMembers(.add(member(4))), deadline: cluster.now + .seconds(3))
        let failure = try #require(cluster.answer(to: late, at: leader.number)?.failure)
        #expect(failure.code == .deadlineExceeded && failure.message.contains("n4 is a learner now"), "\(failure)")
        // It is a learner, and asked again, and reachable, it becomes a voter.
        cluster.heal()
        let grown = try #require(change(cluster, .add(member(4)))?.members)
        #expect(grown[4]?.isVoter == true)
        #expect(change(cluster, .add(member(5, .learner)))?.members?[5]?.standing == .learner)
        #expect(change(cluster, .setVoting(false, name: "n4"))?.members?[4]?.standing == .learner)
        #expect(change(cluster, .add(.init(id: 5, name: "n5", address: "moved:5", standing: .learner)))?.members?[5]?.address == "moved:5")
        #expect(change(cluster, .setPriority(3, name: "n2"))?.members?[2]?.priority == 3)
    }
}
