import Base
import Testing

@testable import Consensus

@Suite("Members that cannot be reached, and changes of members")
struct SilentMemberTests {
    private func change(_ cluster: TestCluster, without gone: MemberID, isForced: Bool = false) -> Int {
        let leader = cluster.members[0]
        let left = leader.raft.configuration.members.filter { $0.id != gone }
        cluster.turn(leader) {
            $0.configuration = Configuration(members: left)
            if isForced { $0.quorumCheck = nil }
        }
        return leader.raft.configuration.voters.count
    }

    @Test("a member whose connection broke a moment ago does not count for the new majority")
    func killed() {
        let cluster = TestCluster(voters: 3)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.settle()
        cluster.run(.milliseconds(60))
        cluster.members[2].crash()
        cluster.turn(cluster.members[0]) { $0.unreachable = [3] }
        #expect(change(cluster, without: 2) == 3, "refused")
        #expect(change(cluster, without: 2, isForced: true) == 2)
    }

    @Test("a learner that hears nothing forgets its leader, asks for no votes, and follows again when it hears")
    func learnerCutOff() {
        let cluster = TestCluster(voters: 3, learners: 1)
        let learner = cluster.members[3]
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.run(.seconds(1))
        #expect(learner.raft.leader == 1)
        cluster.cut = [.init(from: 1, to: 4)]
        cluster.run(.milliseconds(900))
        #expect(learner.raft.leader == 1, "a slow link is no reason")
        cluster.run(.milliseconds(400))
        #expect(learner.raft.leader == nil && learner.raft.role == .follower && learner.raft.deadline == .never)
        cluster.cut = []
        cluster.run(.milliseconds(60))
        #expect(learner.raft.leader == 1)
    }

    @Test("a refusal names no round of an earlier term: it could confirm reads that began later")
    func oldRound() throws {
        let cluster = TestCluster(voters: 3)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.settle()
        let follower = cluster.members[2]
        #expect(cluster.elect(cluster.members[1], by: [follower]))
        cluster.network.removeAll()
        let old = AppendEntries(prevLogIndex: 0, prevLogTerm: 0, entries: [], leaderCommit: 0, round: 7)
        cluster.turn(follower) {
            $0.messages = [Message(cluster: follower.cluster, from: 1, to: 3, term: 1, body: .appendEntries(old))]
        }
        let answer = try #require(cluster.network.last)
        guard case .appendEntriesReply(let refusal) = answer.body else {
            Issue.record("another answer: \(answer)")
            return
        }
        #expect(answer.term > 1 && refusal.round == 0)
    }

    @Test("a voter whose disk never writes the new term forgets a silent leader, too")
    func hungThenCutOff() {
        let cluster = TestCluster(voters: 3)
        let hung = cluster.members[2]
        cluster.disksHold = [3]
        #expect(cluster.elect(cluster.members[0], by: [cluster.members[1]]))
        cluster.run(.seconds(1))
        #expect(hung.raft.leader == 1 && !hung.raft.isTermDurable)
        cluster.cut = [.init(from: 1, to: 3)]
        cluster.run(.seconds(2))
        #expect(hung.raft.leader == nil && hung.raft.role == .follower)
    }

    @Test("a new leader stays while its followers take longer than an election timeout to write its first entry")
    func slowFirstEntry() {
        let cluster = TestCluster(voters: 3)
        #expect(cluster.elect(cluster.members[0], by: cluster.members))
        cluster.disksHold = [2, 3]
        cluster.run(.seconds(2))
        #expect(cluster.members[0].raft.role == .leader && cluster.members[0].raft.commitIndex == 0)
        cluster.disksHold = []
        cluster.run(.milliseconds(100))
        #expect(cluster.members[0].raft.term == 1 && cluster.members[0].raft.commitIndex == 1)
    }

    @Test("parts of a dead leader's message keep no other member from being elected")
    func ghost() {
        let cluster = TestCluster(voters: 3)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.run(.milliseconds(60))
        cluster.members[0].crash()
        for _ in 0..<100 {
            cluster.turn(cluster.members[1]) { $0.partFrom = 1 }
            cluster.run(.milliseconds(20))
        }
        #expect(cluster.leader?.id == 3)
    }

    @Test("while a long message is on its way its parts count as heartbeats, but only the leader's", arguments: [1, 2] as [MemberID])
    func thinLink(sender: MemberID) {
        let cluster = TestCluster(voters: 3)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.run(.milliseconds(60))
        let term = cluster.members[0].raft.term
        cluster.cut = [.init(from: 1, to: 2), .init(from: 1, to: 3)]
        for _ in 0..<100 {
            for follower in cluster.members[1...] { cluster.turn(follower) { $0.partFrom = sender } }
            cluster.run(.milliseconds(20))
        }
        #expect(cluster.members.allSatisfy { $0.raft.leader == 1 && $0.raft.term == term } == (sender == 1))
    }
}
