import Base
import Testing

@testable import Consensus

@Suite("Whom a leader asks to confirm reads")
struct ReadRoundTests {
    private let cluster: TestCluster
    private var leader: TestMember { cluster.members[0] }

    /// n1 leads five voters, and n4 and n5 have confirmed its last round before the others.
    init() {
        cluster = TestCluster(voters: 5)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.run(.milliseconds(60))
        _ = cluster.read(leader, isShared: true)
        cluster.network.reverse()
        cluster.settle()
    }

    private var asked: [MemberID] { cluster.network.map(\.to) }

    @Test("a busy leader asks only the voters that confirmed the last round")
    func quickest() {
        let read = cluster.read(leader, isShared: true)
        #expect(asked == [4, 5])
        cluster.settle()
        #expect(leader.reads[read] == nil, "answered")
        #expect(leader.raft.deadline - leader.clock > Parameters.quick.quickPatience, "no timer is left")
    }

    @Test("a lone read goes to all voters")
    func lone() {
        _ = cluster.read(leader)
        #expect(asked == [2, 3, 4, 5])
    }

    @Test("a silent voter delays one round by quickPatience, and is not asked for the next one")
    func silent() {
        cluster.members[4].crash()
        let read = cluster.read(leader, isShared: true)
        cluster.settle()
        #expect(leader.reads[read] != nil, "two of five are no quorum")
        cluster.run(Parameters.quick.quickPatience)
        #expect(leader.reads[read] == nil, "answered")
        _ = cluster.read(leader, isShared: true)
        #expect(asked == [2, 4])
    }

    @Test("after each heartbeat all voters are asked once, so a voter that has become quicker is found")
    func race() {
        cluster.run(Parameters.quick.heartbeatInterval)
        _ = cluster.read(leader, isShared: true)
        #expect(asked == [2, 3, 4, 5])
    }
}
