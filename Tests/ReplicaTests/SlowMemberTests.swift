import Base
import Consensus
import Keyspace
import Testing

@testable import Replica

extension VirtualCluster {
    /// Ten writes a second.
    fileprivate func keepWriting(seconds: Int, bytes: Int = 1) {
        for _ in 0..<10 * seconds {
            write(.set(key: "k", value: .data(Bytes([UInt8](repeating: 1, count: bytes)))), at: electLeader().number)
            run(for: .milliseconds(100))
        }
    }

    fileprivate var unready: [Int] { members.filter { $0.replica!.replica.cannotStore }.map(\.number) }
}

// The simulator bounds the latency under each `Ailment`.
@Suite("Members that are slow, not dead")
struct SlowMemberTests {
    @Test("when all disks stall, every member stays ready, and keeps reads and leases")
    func allStall() {
        let cluster = VirtualCluster(3)
        let leader = cluster.readyLeader()
        // One disk stalls a write earlier than the others.
        cluster[leader.number % 3 + 1].isDiskHung = true
        _ = cluster.set("leased", ttl: 3_000, at: leader.number)
        // The first renewal of a key's own lease is logged.
        #expect(cluster.keepAlive(cluster.lease(of: "leased", at: leader.number), at: leader.number) == 3_000)
        for member in cluster.members { member.isDiskHung = true }
        for second in 0..<13 {
            cluster.keepWriting(seconds: 1)
            #expect(cluster.keepAlive(cluster.lease(of: "leased", at: second % 3 + 1), at: second % 3 + 1) == 3_000)
            #expect(cluster.unready.isEmpty)
        }
        for member in cluster.members { member.isDiskHung = false }
        cluster.run(for: .seconds(1))
        #expect(cluster.leader === leader && cluster.has("leased", 1))
    }

    @Test("one write is enough to make a member with a hung disk unready", arguments: [false, true])
    func oneHangs(leads: Bool) {
        let cluster = VirtualCluster(3)
        let leader = cluster.readyLeader()
        let hung = leads ? leader : cluster[leader.number % 3 + 1]
        hung.isDiskHung = true
        cluster.write(.set(key: "k", value: .data("v")), at: 1)
        cluster.run(for: .seconds(4))
        #expect(cluster.unready == [hung.number])
        hung.isDiskHung = false
        #expect(cluster.run(for: .seconds(1)) { cluster.unready.isEmpty })
    }

    @Test("a member runs ahead of its hung disk up to a bound, counts that memory, and then refuses reads")
    func bound() {
        let cluster = VirtualCluster(3)
        let hung = cluster[cluster.readyLeader().number % 3 + 1]
        hung.isDiskHung = true
        cluster.keepWriting(seconds: 40, bytes: 30_000)
        let (unsynced, limit) = (hung.replica!.replica.unsyncedBytes, Parameters().maxInflightBytes)
        #expect(abs(unsynced - limit) < 100_000)
        hung.turn.memoryInUse = 0
        #expect(cluster.answer(to: cluster.read(.ping, at: hung.number), at: hung.number)?.failure == .behind)
        let (counted, store) = (hung.replica!.replica.memoryStatus.bytesInUse, hung.replica!.replica.space.storeBytes)
        #expect(counted >= store + unsynced)
    }

    @Test("a priority does not bring leadership back to a slow member")
    func priority() {
        let cluster = VirtualCluster(3)
        let slow = cluster.readyLeader()
        cluster.ask(slow.number, .changeMembers(.setPriority(5, name: "n\(slow.number)")))
        slow.diskTime = .milliseconds(200)
        cluster.keepWriting(seconds: 40)
        let next = cluster.electLeader().replica!
        let (term, named) = (next.replica.term, next.replica.slowMembers)
        #expect(term == 2 && named.map(\.member) == [slow.id] && named.first?.slowness.cause == .disk)
    }

    @Test("leadership does not go round when leading is what starves a member")
    func noCarousel() {
        let cluster = VirtualCluster(3)
        _ = cluster.readyLeader()
        for _ in 0..<70 {
            for member in cluster.members { member.turn.processorDelay = .milliseconds(member.role == .leader ? 40 : 1) }
            cluster.keepWriting(seconds: 1)
        }
        let term = cluster.electLeader().replica!.replica.term
        #expect(term == 3, "each member has led once")
    }
}
