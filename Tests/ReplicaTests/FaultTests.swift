import Base
import Consensus
import Keyspace
import Storage
import Testing
import VirtualDisk
import Watch

@testable import Replica

@Suite("Limits and faults of a whole member")
struct FaultTests {
    /// Writes as much as a member may hold without a sync.
    private func fillWindows(of cluster: VirtualCluster) {
        for _ in 0...Parameters().maxInflightBytes / 30_000 {
            cluster.write(.set(key: "fill", value: .data(Bytes([UInt8](repeating: 1, count: 30_000)))), at: cluster.electLeader().number)
            cluster.run(for: .milliseconds(2))
        }
    }

    @Test("writers go on when the leader's disk hangs, and the old leader follows when it is done")
    func hungDiskOfTheLeader() {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        old.isDiskHung = true
        let before = cluster.now
        let lost = cluster.write(.set(key: "a", value: .data("1")), at: old.number)
        let away = old.number % 3 + 1
        cluster.run(for: .milliseconds(20))
        let write = cluster.write(.set(key: "b", value: .data("2")), at: away)
        #expect(cluster.answer(to: write, at: away, within: .milliseconds(20))?.outcome != nil)
        #expect(cluster.run { cluster.leader != nil && cluster.leader !== old })
        let again = cluster.write(.set(key: "b", value: .data("3")), at: away)
        #expect(cluster.answer(to: again, at: away)?.outcome != nil)
        #expect(cluster.now - before < .seconds(3), "\(cluster.now - before)")
        old.isDiskHung = false
        cluster.run(for: .seconds(2))
        #expect(old.role == .follower && old.answers[lost] != nil)
        let read = cluster.read(.get(key: "a"), at: old.number)
        #expect(cluster.answer(to: read, at: old.number)?.value == .data("1"))
    }

    @Test("a follower whose disk hangs stops following, but only when the others have gone on", arguments: [1, 2])
    func hungDiskOfFollowers(hung: Int) {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let followers = cluster.members.filter { $0.number != leader.number }.prefix(hung)
        for follower in followers { follower.isDiskHung = true }
        fillWindows(of: cluster)
        for _ in 0..<3 {
            cluster.write(.set(key: "a", value: .data("1")), at: leader.number)
            cluster.run(for: .seconds(1))
        }
        #expect(followers.allSatisfy { $0.replica!.replica.isFollowing == (hung == 2) })
        for follower in followers { follower.isDiskHung = false }
        cluster.run(for: .seconds(1))
        #expect(followers.allSatisfy { $0.replica!.replica.isFollowing })
    }

    @Test("a follower whose disk hangs refuses reads at once, so that their clients ask another member")
    func readsAtHungFollower() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let follower = cluster[leader.number % 3 + 1]
        follower.isDiskHung = true
        fillWindows(of: cluster)
        for _ in 0..<3 {
            cluster.write(.set(key: "a", value: .data("1")), at: leader.number)
            cluster.run(for: .seconds(1))
        }
        let read = cluster.read(.get(key: "a"), at: follower.number)
        #expect(cluster.answer(to: read, at: follower.number, within: .milliseconds(200))?.failure == .behind)
    }

    @Test("a follower whose disk hangs sends its watchers away within three seconds, and a later one at once")
    func watchersAtHungFollower() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let follower = cluster[leader.number % 3 + 1]
        follower.isDiskHung = true
        fillWindows(of: cluster)
        for _ in 0..<2 {
            cluster.write(.set(key: "a", value: .data("1")), at: leader.number)
            cluster.run(for: .milliseconds(20))
        }
        for (id, patience) in [(WatchID(1), Interval.seconds(3)), (WatchID(2), .milliseconds(400))] {
            follower.turn.watches.append(.begin(id, WatchRequest(.key("lock")), from: 2))
            #expect(cluster.run(for: .milliseconds(100)) { follower.replica!.replica.watcherCount == 1 })
            #expect(cluster.run(for: patience) { follower.replica!.replica.watcherCount == 0 })
        }
    }

    @Test("a follower far from its leader answers reads, though it repeats its request before the answer comes", arguments: [30, 150])
    func farFollower(millisecondsOneWay: UInt64) {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        _ = cluster.answer(to: cluster.write(.set(key: "a", value: .data("1")), at: leader.number), at: leader.number)
        // Little by little: a sudden delay would end the leader's term.
        for delay in 1...millisecondsOneWay {
            cluster.delay = { _ in .milliseconds(delay) }
            cluster.run(for: .milliseconds(10))
        }
        let follower = leader.number % 3 + 1
        #expect(cluster.answer(to: cluster.read(.get(key: "a"), at: follower), at: follower)?.value == .data("1"))
    }

    @Test("where every disk takes longer than a leader's patience, writes go on at the disks' pace")
    func slowDisksEverywhere() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        for member in cluster.members { member.diskTime = .milliseconds(1500) }
        let began = cluster.now
        for number in 0..<10 {
            let write = cluster.write(.set(key: "a", value: .data(Bytes(utf8: "\(number)"))), at: leader.number)
            #expect(cluster.run(for: .seconds(10)) { leader.answers[write] != nil }, "write \(number) waits for ever")
        }
        #expect(leader.role == .leader)
        #expect(cluster.now - began < .seconds(24), "ten writes took \(cluster.now - began)")
    }

    @Test("the value limit is the leader's when it proposes; no member's limit decides what an entry does")
    func limitsDoNotDiverge() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        for member in cluster.members where member.number != leader.number {
            member.limits.keyspace.valueSize = 1
            cluster.restart(member.number)
        }
        cluster.run(for: .seconds(1))
        let follower = cluster.members.first { $0.role != .leader }!
        let write = cluster.write(.set(key: "a", value: .data("longer than one byte")), at: follower.number)
        #expect(cluster.answer(to: write, at: follower.number)?.outcome?.revision == 2)
        cluster.run(for: .seconds(1))
        for member in cluster.members { #expect(member.replica!.replica.revision == 2) }
        let large = cluster.write(.set(key: "b", value: .data(Bytes([UInt8](repeating: 7, count: 64 << 10)))), at: leader.number)
        #expect(cluster.answer(to: large, at: leader.number)?.failure == .tooLarge)
    }

    @Test("a sync that fails stops the member, and nothing is acknowledged by it afterwards")
    func failedSync() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        member.disk.syncFails = true
        let write = cluster.write(.set(key: "a", value: .data("1")), at: 1)
        cluster.run(for: .seconds(1))
        guard case .storage(.disk) = member.failure else {
            Issue.record("the member goes on: \(String(describing: member.failure))")
            return
        }
        #expect(member.answers[write] == nil)
    }

    @Test("a restart replays a log longer than its memory, and ends with the same keyspace")
    func restartReplays() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 500)))
        for number in 0..<200 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number)
            #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
        }
        for number in 1...3 { cluster.restart(number) }
        let again = cluster.electLeader()
        let read = cluster.ask(again.number, .freeze(.linearizable, for: .inspect))
        guard case .frozen(let frozen) = cluster.answer(to: read, at: again.number) else {
            Issue.record("no answer after the restart")
            return
        }
        #expect(frozen.count == 200 && frozen.revision == 201)
        cluster.run(for: .seconds(1))
        for member in cluster.members { #expect(member.replica!.replica.revision == 201) }
    }

    @Test("a follower that missed more than memory holds catches up from the leader's disk")
    func slowFollower() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let absent = cluster.members.first { $0.number != leader.number }!
        cluster.isolate(absent.number)
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 500)))
        for number in 0..<200 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number)
            #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
        }
        cluster.heal()
        #expect(cluster.run(for: .seconds(20)) { absent.replica!.replica.revision == 201 })
    }

    @Test("leadership is handed over on request, and writes go on")
    func transfer() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let target = cluster.members.first { $0.number != leader.number }!
        let transfer = cluster.ask(leader.number, .transferLeadership(to: target.id))
        let write = cluster.write(.set(key: "a", value: .data("1")), at: leader.number)
        guard case .leadershipTransferred = cluster.answer(to: transfer, at: leader.number) else {
            Issue.record("leadership was not handed over")
            return
        }
        #expect(cluster.run { target.role == .leader })
        #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
    }

    @Test("the same script gives the same effects")
    func deterministic() throws {
        func transcript() -> [Message] {
            let cluster = VirtualCluster(3, seed: 5)
            let leader = cluster.electLeader()
            for number in 0..<50 { cluster.write(.append(key: "a", suffix: Bytes(utf8: "\(number)")), at: leader.number) }
            cluster.run(for: .seconds(1))
            cluster.restart(leader.number)
            cluster.run(for: .seconds(3))
            return cluster.sent
        }
        #expect(transcript() == transcript())
    }
}
