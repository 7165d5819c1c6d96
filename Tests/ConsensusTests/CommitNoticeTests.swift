import Base
import Testing

@testable import Consensus

@Suite("When a follower hears of a commit")
struct CommitNoticeTests {
    private let cluster = TestCluster(voters: 3)
    private let patience = Parameters.quick.commitPatience
    private var leader: TestMember { cluster.members[0] }

    /// n1 leads, and has just committed an entry that both followers hold.
    init() {
        _ = cluster.elect(leader, by: cluster.members)
        cluster.run(.milliseconds(60))
        cluster.propose(leader, ["a"])
        cluster.settle()
    }

    @Test("in a quiet cluster, after commitPatience, and only once")
    func quiet() {
        #expect(cluster.members.map { $0.raft.commitIndex == leader.raft.lastIndex } == [true, false, false])
        cluster.run(patience)
        #expect(cluster.members.allSatisfy { $0.raft.commitIndex == leader.raft.lastIndex })
        #expect(leader.raft.deadline - leader.clock > patience, "no timer is left")
    }

    @Test("with the next entry if it comes in time; no heartbeat follows")
    func busy() {
        cluster.propose(leader, ["b"])
        cluster.pass(patience)
        cluster.turn(leader)
        #expect(cluster.network.map(\.to) == [2, 3])
    }

    @Test("with the entries that it is still owed; no heartbeat goes ahead of them")
    func behind() {
        cluster.disksHold = [3]
        cluster.propose(leader, ["b"])
        cluster.run(patience)
        cluster.propose(leader, ["c"])
        cluster.settle()
        cluster.pass(patience)
        cluster.turn(leader)
        #expect(cluster.network.map(\.to) == [2])
        cluster.run(Parameters.quick.syncPatience)
        #expect(cluster.members[2].raft.commitIndex == leader.raft.lastIndex, "they no longer wait for its disk")
    }
}
