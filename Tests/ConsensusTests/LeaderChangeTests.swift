@_spi(Sabotage) import Base
import Testing

@_spi(Sabotage) @testable import Consensus

@Suite("Followers that meet a new leader")
struct LeaderChangeTests {
    private func cluster(_ bug: Sabotage?) -> TestCluster {
        var parameters = Parameters.quick
        parameters.sabotage = bug
        return TestCluster(voters: 3, parameters: parameters)
    }

    @Test("A follower whose disk hangs answers a probe that has grown", arguments: [nil, Sabotage.grownProbeUnanswered])
    func grownProbe(bug: Sabotage?) {
        let cluster = cluster(bug)
        let (leader, sick) = (cluster.members[0], cluster.members[1])
        #expect(cluster.elect(leader, by: [sick]))
        cluster.disksHold = [sick.id]
        cluster.settle()
        cluster.propose(leader, ["a"])
        cluster.pass(leader.raft.parameters.heartbeatInterval)
        cluster.turn(leader)
        cluster.deliver(cluster.network.filter { $0.to == sick.id })
        #expect(sick.log.count == 2)
        #expect(cluster.network.contains { $0.from == sick.id } == (bug == nil))
    }

    @Test("A voter whose snapshot failed does not wait behind a learner, which waits for that voter's first commit")
    func snapshotBesideLearner() {
        let cluster = TestCluster(voters: 3, learners: 1)
        let (first, second, voter, learner) = (cluster.members[0], cluster.members[1], cluster.members[2], cluster.members[3])
        #expect(cluster.elect(first, by: [second]))
        cluster.settle()
        cluster.cut = [.init(from: first.id, to: voter.id), .init(from: first.id, to: learner.id)]
        cluster.propose(first, ["a", "b"])
        cluster.run(.milliseconds(150))
        cluster.takeSnapshot(second)
        first.crash()
        cluster.carriesSnapshots = false
        #expect(cluster.elect(second, by: [voter]))
        cluster.run(.milliseconds(150))
        #expect(second.transfers.map(\.send.to) == [voter.id])
        cluster.carry(from: second, .fails)
        cluster.carriesSnapshots = true
        cluster.run(.seconds(2))
        #expect([second, voter, learner].map { $0.raft.commitIndex } == [4, 4, 4])
    }

    @Test("The wall clock of a first entry is forgotten with that entry", arguments: [nil, Sabotage.discardedTimeKept], [false, true])
    func discardedTime(bug: Sabotage?, bySnapshot: Bool) {
        let cluster = cluster(bug)
        let (early, other, voter) = (cluster.members[0], cluster.members[1], cluster.members[2])
        early.clock = early.clock + .seconds(3_600)
        #expect(cluster.elect(early, by: [other]))
        cluster.network = []
        cluster.cut = [.init(from: other.id, to: early.id), .init(from: early.id, to: other.id)]
        #expect(cluster.elect(other, by: [voter]))
        cluster.settle()
        if bySnapshot { cluster.takeSnapshot(other) }
        cluster.cut = []
        cluster.run(.seconds(2))
        #expect(cluster.elect(early, by: [voter]))
        #expect((early.log.last?.timeMs ?? .max < 60_000) == (bug == nil))
    }

    @Test("The time of a later entry is forgotten with that entry", arguments: [nil, Sabotage.discardedTimeKept], [false, true])
    func discardedLaterTime(bug: Sabotage?, bySnapshot: Bool) throws {
        let cluster = cluster(bug)
        let (old, other, voter) = (cluster.members[0], cluster.members[1], cluster.members[2])
        #expect(cluster.elect(old, by: [other]))
        cluster.settle()
        cluster.run(.seconds(30))
        cluster.propose(old, ["lost"])
        cluster.network = []
        cluster.cut = [.init(from: other.id, to: old.id), .init(from: old.id, to: other.id)]
        // Their clocks resume from the first entry.
        cluster.restart(other)
        cluster.restart(voter)
        #expect(cluster.elect(other, by: [voter]))
        cluster.settle()
        if bySnapshot { cluster.takeSnapshot(other) }
        cluster.cut = []
        cluster.run(.seconds(2))
        let before = try #require(other.log.last).timeMs
        #expect(cluster.elect(old, by: [voter]))
        #expect(try (#require(old.log.last).timeMs - before < 10_000) == (bug == nil))
    }
}
