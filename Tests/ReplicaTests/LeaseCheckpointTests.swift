import Base
import Consensus
import Keyspace
import Testing

@testable import Replica

extension VirtualCluster {
    func changeLeader(after seconds: UInt64) {
        run(for: .seconds(seconds))
        let old = electLeader().number
        ask(old, .transferLeadership(to: self[old % 3 + 1].id))
        #expect(run { (self.leader?.number ?? old) != old })
    }

    fileprivate var hasCheckpoints: Bool { electLeader().replica!.replica.core.keyspace.hasLeaseCheckpoints }
    var lastIndex: Index { electLeader().replica!.replica.logEnds.last }

    /// The key "k" has a lease of 20 s with a checkpoint, and about 5 s left.
    fileprivate func silentLease() -> UInt64 {
        _ = set("k", ttl: 20_000, named: 7, at: readyLeader().number)
        changeLeader(after: 1)
        #expect(run(for: .seconds(18)) { self.hasCheckpoints })
        return lease(of: "k", at: 1)
    }
}

@Suite("Leases across changes of leader")
struct LeaseCheckpointTests {
    @Test("a lease that nobody renews ends, and not early, however short the terms", arguments: [2, 7, 25] as [UInt64])
    func ends(term: UInt64) {
        let cluster = VirtualCluster(3)
        let began = cluster.set("k", ttl: 30_000, named: 7, at: cluster.readyLeader().number)
        while cluster.now - began < .seconds(75),
            !cluster.run(for: .seconds(term), until: { !cluster.has("k", cluster.electLeader().number) })
        {
            cluster.changeLeader(after: 0)
        }
        #expect(cluster.now - began >= .seconds(30) && cluster.now - began < .seconds(75))
    }

    @Test("a lease that is renewed in time adds no entry")
    func renewedNormally() {
        let cluster = VirtualCluster(3)
        _ = cluster.set("k", ttl: 12_000, named: 7, at: cluster.readyLeader().number)
        let (lease, before) = (cluster.lease(of: "k", at: 1), cluster.lastIndex)
        for round in 0..<12 {
            cluster.changeLeader(after: 2)
            if round.isMultiple(of: 2) { #expect(cluster.keepAlive(lease, at: 1) == 12_000) }
        }
        #expect(before.distance(to: cluster.lastIndex) == 12, "each leader writes its first entry")
    }

    @Test("under one leader, a silent lease adds only the entry that ends it")
    func stableLeader() {
        let cluster = VirtualCluster(3)
        _ = cluster.set("k", ttl: 10_000, named: 7, at: cluster.readyLeader().number)
        let before = cluster.lastIndex
        cluster.run(for: .seconds(12))
        #expect(!cluster.has("k", 1) && cluster.lastIndex == before.next)
    }

    @Test("a late renewal waits until the checkpoint is cleared, and then holds under the next leader", arguments: 1...3)
    func lateRenewal(asked: Int) {
        let cluster = VirtualCluster(3)
        let lease = cluster.silentLease()
        for member in cluster.members { member.isDiskHung = true }
        #expect(cluster.keepAlive(lease, at: asked) == nil)
        for member in cluster.members { member.isDiskHung = false }
        #expect(cluster.keepAlive(lease, at: asked) == 20_000)
        #expect(!cluster.hasCheckpoints)
        cluster.changeLeader(after: 0)
        cluster.run(for: .seconds(19))
        #expect(cluster.has("k", 1))
    }

    @Test("after an outage the holder has the whole time again", arguments: [false, true])
    func outage(restarts: Bool) {
        let cluster = VirtualCluster(3)
        _ = cluster.silentLease()
        for number in 1...3 { if restarts { cluster.restart(number) } else { cluster.isolate(number) } }
        if !restarts { cluster.run(for: .seconds(10)) }
        cluster.heal()
        _ = cluster.electLeader()
        cluster.changeLeader(after: 2)
        cluster.run(for: .seconds(17))
        #expect(cluster.has("k", 1))
    }

    @Test("a snapshot keeps what is left of a lease")
    func snapshot() throws {
        let cluster = VirtualCluster(3)
        let lease = cluster.silentLease()
        cluster.run(for: .seconds(2))
        let process = cluster.electLeader().replica!
        var encoder = SnapshotEncoder(process.replica.core.keyspace.frozen(), term: 2, configurationIndex: 0, configuration: Bytes())
        var decoder = SnapshotDecoder()
        while let chunk = encoder.next() { try decoder.feed(chunk) }
        let (restored, left) = (try decoder.finish().checkpoint(ofLease: lease), process.replica.core.keyspace.checkpoint(ofLease: lease))
        #expect(restored == left && left ?? .zero > .seconds(1) && left ?? .zero < .seconds(5))
    }
}
