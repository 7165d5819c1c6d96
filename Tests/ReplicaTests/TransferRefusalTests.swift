import Base
import Keyspace
import Replica
import Testing

@Suite("A transfer of leadership that is refused")
struct TransferRefusalTests {
    @Test("says that the member is silent, or that it is no voter, whichever is true")
    func reasons() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let away = cluster.members.first { $0.number != leader.number }!
        cluster.isolate(away.number)
        cluster.run(for: .seconds(3))
        #expect(refusal(of: away.id, by: leader, in: cluster)?.contains("has not heard from it") == true)
        #expect(refusal(of: MemberID(99), by: leader, in: cluster)?.contains("not a voter") == true)
    }

    private func refusal(of target: MemberID, by leader: VirtualMember, in cluster: VirtualCluster) -> String? {
        cluster.answer(to: cluster.ask(leader.number, .transferLeadership(to: target)), at: leader.number)?.failure?.message
    }
}
