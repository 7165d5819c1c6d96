@_spi(Sabotage) import Base
import Testing

@_spi(Sabotage) @testable import Consensus

@Suite("A promotion that only a deposed leader holds")
struct AbandonedPromotionTests {
    /// n1 promotes n4 and tells nobody. n2 leads the next term, reaches only n4, and dies. Returns who leads in the end.
    private func leaders(sabotage: Sabotage?) -> [MemberID] {
        var parameters = Parameters.quick
        parameters.sabotage = sabotage
        let cluster = TestCluster(voters: 3, learners: 1, parameters: parameters)
        let (first, second, third) = (cluster.members[0], cluster.members[1], cluster.members[2])
        #expect(cluster.elect(first, by: cluster.members))
        cluster.run(.milliseconds(60))

        let promoted = first.raft.configuration.changing(4) { $0.standing = .voter }
        cluster.turn(first) { $0.configuration = promoted }
        #expect(first.raft.configuration.voters.count == 4)
        first.crash()
        cluster.network.removeAll()

        #expect(cluster.elect(second, by: [third]))
        cluster.cut = [.init(from: 2, to: 3)]
        cluster.network.removeAll { $0.to != 4 }
        cluster.run(.milliseconds(120))
        #expect(cluster.members[3].raft.leader == 2)
        second.crash()

        cluster.restart(first)
        cluster.run(.seconds(10))
        return [first, third].filter { $0.raft.role == .leader }.map(\.id)
    }

    @Test("Two of three voters elect a leader")
    func elects() { #expect(leaders(sabotage: nil) == [1]) }

    @Test("They cannot if the learner got entries before the term's first commit")
    func stalls() { #expect(leaders(sabotage: .learnerRunsAhead) == []) }
}
