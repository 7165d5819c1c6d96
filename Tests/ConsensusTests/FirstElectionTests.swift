import Base
import Testing

@testable import Consensus

@Suite("The first election")
struct FirstElectionTests {
    @Test("A long election timeout delays later elections, but not the first")
    func longTimeout() throws {
        var parameters = Parameters()
        parameters.electionTimeout = .seconds(10) ... .seconds(20)
        let cluster = TestCluster(voters: 3, parameters: parameters)
        cluster.run(.seconds(2))
        let leader = try #require(cluster.leader)
        leader.crash()
        cluster.run(.seconds(9))
        #expect(cluster.leader == nil)
        cluster.run(.seconds(12))
        #expect(cluster.leader != nil)
    }
}
