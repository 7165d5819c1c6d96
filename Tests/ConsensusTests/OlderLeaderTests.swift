import Base
import Testing

@testable import Consensus

@Suite("Leaders of an older version, which count on their followers' silence without asking for it")
struct OlderLeaderTests {
    @Test("When its stream ends, followers wait out an election timeout; after a newer leader they do not", arguments: [true, false])
    func hangsUp(isOlder: Bool) {
        let cluster = TestCluster(voters: 3)
        let (leader, followers) = (cluster.members[0], cluster.members.dropFirst())
        _ = cluster.elect(leader, by: cluster.members)
        cluster.settle()
        cluster.wakeAtDeadline(leader)
        for var message in cluster.network {
            guard case .appendEntries(var request) = message.body else { continue }
            if isOlder { request.silence = nil }
            message.body = .appendEntries(request)
            cluster.deliver([message])
        }
        leader.crash()
        cluster.network = []
        for follower in followers { cluster.turn(follower) { $0.hungUp = [leader.id] } }
        cluster.run(Interval(nanoseconds: followers[1].raft.parameters.electionTimeout.lowerBound.nanoseconds - 1))
        #expect((cluster.leader == nil) == isOlder)
        cluster.run(.seconds(2))
        #expect(cluster.leader != nil)
    }
}
