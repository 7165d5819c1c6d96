import Base
import Testing

@testable import Consensus

@Suite("Followers whose disks lose what they had acknowledged")
struct LossTests {
    /// n1 leads, and all have four entries.
    private func cluster() -> TestCluster {
        let cluster = TestCluster(voters: 3)
        _ = cluster.elect(cluster.members[0], by: cluster.members)
        cluster.settle()
        for text in ["a", "b", "c"] {
            cluster.propose(cluster.members[0], [text])
            cluster.settle()
        }
        cluster.run(.milliseconds(60))
        return cluster
    }

    private func restart(_ member: TestMember, forgetting count: Int, in cluster: TestCluster) {
        member.crash()
        if count > 0 { member.disk.forget(count) }
        cluster.restart(member)
        cluster.turn(cluster.members[0]) { $0.unreachable = [member.id] }
    }

    private func deliverWithoutEntries(_ cluster: TestCluster, until isDone: () -> Bool) {
        while !isDone(), !cluster.network.isEmpty {
            var message = cluster.network.removeFirst()
            if case .appendEntries(var request) = message.body {
                request.entries = []
                message.body = .appendEntries(request)
            }
            cluster.deliver([message])
        }
    }

    @Test("the leader notices it, sends the entries again, and goes on to say so")
    func noticed() throws {
        let cluster = cluster()
        let (leader, follower) = (cluster.members[0], cluster.members[2])
        restart(follower, forgetting: 2, in: cluster)
        cluster.run(.milliseconds(300))
        let peer = try #require(leader.raft.view.peers.first { $0.id == follower.id })
        #expect(peer.lostThrough == 4 && peer.hasRegained && peer.match == leader.raft.lastIndex)
        #expect(follower.log.count == leader.log.count)
        #expect(cluster.oracle.breaches.isEmpty)
    }

    @Test("a member that was told of its loss elects nobody who lacks those entries, also after a restart", arguments: [false, true])
    func told(restarts: Bool) {
        let cluster = cluster()
        let (leader, behind, follower) = (cluster.members[0], cluster.members[1], cluster.members[2])
        cluster.cut = [TestCluster.Link(from: leader.id, to: behind.id)]
        cluster.propose(leader, ["only here and at the follower"])
        cluster.settle()
        restart(follower, forgetting: 2, in: cluster)
        deliverWithoutEntries(cluster) { follower.raft.hasLostEntries }
        leader.crash()
        cluster.network = []
        if restarts {
            follower.crash()
            cluster.restart(follower)
        }
        cluster.run(.seconds(5))
        #expect(follower.raft.hasLostEntries && follower.raft.leader == nil && cluster.leader == nil && follower.raft.term == 1)

        cluster.cut = []
        cluster.restart(leader)
        cluster.run(.seconds(5))
        #expect(cluster.leader != nil && !follower.raft.hasLostEntries && follower.log.count == leader.log.count)
        #expect(cluster.oracle.breaches.isEmpty)
    }

    @Test("a member that was told in a later term votes for one that has the lost entries, and nothing of that term")
    func toldInLaterTerm() {
        let cluster = cluster()
        let (holder, leader, follower) = (cluster.members[0], cluster.members[1], cluster.members[2])
        holder.crash()
        #expect(cluster.elect(leader, by: [follower]))
        deliverWithoutEntries(cluster) { leader.raft.view.peers.contains { $0.match == 4 } }
        cluster.network = []
        follower.crash()
        follower.disk.forget(2)
        cluster.restart(follower)
        cluster.turn(leader) { $0.unreachable = [follower.id] }
        deliverWithoutEntries(cluster) { follower.raft.hasLostEntries }
        #expect(follower.raft.hasLostEntries == true)
        leader.crash()
        cluster.network = []
        cluster.restart(holder)
        cluster.run(.seconds(5))
        #expect(cluster.leader === holder && !follower.raft.hasLostEntries)
    }

    @Test("a restart that loses nothing is no loss")
    func nothingLost() throws {
        let cluster = cluster()
        restart(cluster.members[2], forgetting: 0, in: cluster)
        cluster.run(.milliseconds(300))
        let peer = try #require(cluster.members[0].raft.view.peers.first { $0.id == 3 })
        #expect(peer.lostThrough == nil && peer.match == cluster.members[0].raft.lastIndex)
    }
}
