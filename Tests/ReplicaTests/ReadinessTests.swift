import Base
import Consensus
import Node
import Replica
import Testing

@Suite("A ready member can answer reads")
struct ReadinessTests {
    @Test("Nobody stays ready under a new leader that cannot commit")
    func firstCommit() {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        cluster.run(for: .seconds(1))
        cluster.isolate(old.number)
        let rest = cluster.members.filter { $0 !== old }
        var reasons: [String?] { rest.map { $0.replica!.node.whyNotReady } }
        #expect(cluster.run { rest.contains { $0.replica!.replica.role == .leader } })
        for member in rest { member.isDiskHung = true }
        cluster.run(for: .milliseconds(500))
        #expect(reasons == [nil, nil])
        cluster.run(for: .seconds(2))
        #expect(reasons.allSatisfy { $0?.hasPrefix("the leader has committed nothing") == true }, "\(reasons)")
        for member in rest { member.isDiskHung = false }
        cluster.run(for: .milliseconds(500))
        #expect(reasons == [nil, nil])
    }
}
