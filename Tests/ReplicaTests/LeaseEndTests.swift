import Base
import Consensus
import Keyspace
import Testing

@testable import Replica

@Suite("The recorded end of a key's own lease")
struct LeaseEndTests {
    @Test("a key ends on time, however often the leader changes", arguments: [1, 7, 19] as [UInt64])
    func onTime(term: UInt64) {
        let cluster = VirtualCluster(3)
        let began = cluster.set("k", ttl: 20_000, at: cluster.readyLeader().number)
        while cluster.now - began < .seconds(60),
            !cluster.run(for: .seconds(term) + .milliseconds(300), until: { !cluster.has("k", cluster.electLeader().number) })
        {
            cluster.changeLeader(after: 0)
        }
        #expect(cluster.now - began >= .seconds(20) && cluster.now - began < .seconds(22))
    }

    @Test("the log's time keeps up in an idle cluster")
    func idle() {
        let cluster = VirtualCluster(3)
        let began = cluster.set("k", ttl: 200_000, at: cluster.readyLeader().number)
        cluster.changeLeader(after: 190)
        #expect(cluster.run(for: .seconds(12)) { !cluster.has("k", 1) })
        #expect(cluster.now - began >= .seconds(200))
        let last = cluster.lastIndex
        cluster.run(for: .seconds(200))
        #expect(cluster.lastIndex == last, "no end is left to tick for")
    }

    @Test("only the first renewal is logged, before it is acknowledged, and it holds under the next leader", arguments: 1...3)
    func renewal(asked: Int) {
        let cluster = VirtualCluster(3)
        _ = cluster.set("k", ttl: 20_000, at: cluster.readyLeader().number)
        let lease = cluster.lease(of: "k", at: 1)
        cluster.run(for: .seconds(10))
        let before = cluster.lastIndex
        for _ in 0..<3 { #expect(cluster.keepAlive(lease, at: asked) == 20_000) }
        #expect(cluster.lastIndex == before.next)
        for number in 1...3 { cluster.restart(number) }
        _ = cluster.electLeader()
        cluster.run(for: .seconds(19))
        #expect(cluster.has("k", 1))
    }

    @Test("downtime makes a key late, and never early")
    func restart() {
        let cluster = VirtualCluster(3)
        let began = cluster.set("k", ttl: 20_000, at: cluster.readyLeader().number)
        cluster.changeLeader(after: 15)
        cluster.run(for: .seconds(1))
        for number in 1...3 { cluster.restart(number) }
        _ = cluster.electLeader()
        cluster.run(for: .milliseconds(500))
        #expect(cluster.run(for: .seconds(6)) { !cluster.has("k", 1) })
        #expect(cluster.now - began >= .seconds(20))
    }
}
