import Base
import Consensus
import Keyspace
import Node
import Replica
import Testing
import VirtualDisk

@Suite("Writes that come one at a time")
struct WakeupTests {
    @Test("Followers apply each write at once, and reply to it only once", arguments: [false, true])
    func replies(savesWakeups: Bool) {
        let cluster = VirtualCluster(3)
        for member in cluster.members {
            member.savesWakeups = savesWakeups
            cluster.restart(member.number, losing: .nothing)
        }
        let leader = cluster.electLeader()
        cluster.run(for: .seconds(1))
        let term = leader.replica!.replica.term
        var replies = 0
        cluster.lets = { message in
            if case .appendEntriesReply = message.body { replies += 1 }
            return true
        }
        for _ in 0..<200 {
            _ = cluster.answer(to: cluster.write(.set(key: "k", value: .data("v")), at: leader.number), at: leader.number)
            cluster.run(for: .milliseconds(5))
            #expect(Set(cluster.members.map { $0.replica!.replica.revision }).count == 1)
        }
        #expect(savesWakeups ? (400..<550).contains(replies) : replies > 750)
        cluster.run(for: .seconds(5))
        #expect(leader.role == .leader && leader.replica!.replica.term == term)
    }
}
