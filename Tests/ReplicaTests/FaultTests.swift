import Base
import Consensus
import Keyspace
import Storage
import Testing
import VirtualDisk

@testable import Replica

@Suite("Limits and faults of a whole member")
struct FaultTests {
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
        // It gathers at the leader while its disk writes the first.
        let write = cluster.write(.set(key: "b", value: .data("2")), at: away)
        cluster.run { cluster[away].answers[write] != nil }
        #expect(cluster.leader?.number != old.number)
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
        for _ in 0..<3 {
            cluster.write(.set(key: "a", value: .data("1")), at: leader.number)
            cluster.run(for: .seconds(1))
        }
        #expect(followers.allSatisfy { $0.replica!.replica.isFollowing == (hung == 2) })
        for follower in followers { follower.isDiskHung = false }
        cluster.run(for: .seconds(1))
        #expect(followers.allSatisfy { $0.replica!.replica.isFollowing })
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

    @Test("with the followers' disks full a write is refused at once, and taken again when one has room")
    func fullFollowers() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let others = cluster.members.filter { $0.number != leader.number }
        for member in others { member.disk.capacity = member.disk.used }
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
        var last: RequestID!
        for number in 0..<200 where leader.answers[last ?? RequestID(0)]?.failure == nil {
            last = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number)
            cluster.run(for: .milliseconds(200)) { leader.answers[last] != nil }
        }
        #expect(leader.answers[last]?.failure == .disksFull)
        others[0].disk.capacity = .max
        cluster.run(for: .seconds(3))
        let write = cluster.write(.set(key: "after", value: value), at: leader.number)
        #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
    }

    /// Writes `value` until both followers' disks are full.
    private func leaderOfFullFollowers() -> (VirtualCluster, leader: VirtualMember, others: [VirtualMember], value: Value) {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        let others = cluster.members.filter { $0.number != old.number }
        cluster.run(for: .milliseconds(200))
        for member in others { member.disk.capacity = member.disk.used }
        let isFull = { others.allSatisfy { $0.replica!.replica.isDiskFull } }
        // It does not hear that they have no room any more, and takes writes still.
        cluster.lets = { if case .appendEntriesReply = $0.body { !isFull() } else { true } }
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
        for number in 0..<200 where !isFull() {
            cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: old.number)
            cluster.run(for: .milliseconds(20))
        }
        return (cluster, old, others, value)
    }

    @Test("a leader whose log the others have no room for yields to one of them, so that reads and changes of members go on")
    func refusedLeader() {
        let (cluster, old, others, value) = leaderOfFullFollowers()
        for _ in 0..<3 { cluster.write(.set(key: "k0", value: value), at: old.number) }
        cluster.run(for: .milliseconds(100))
        // Whoever campaigns first: its log is the longest, and it leads again.
        cluster.lets = { if case .requestVote = $0.body { $0.from == old.id } else { true } }
        cluster.restart(old.number, losing: .nothing)
        cluster.run { old.role == .leader }
        cluster.lets = { _ in true }
        let view = old.replica!.replica.view
        #expect(old.role == .leader && view.commitIndex.next < view.lastIndex)
        let read = cluster.read(.get(key: "k0"), at: others[0].number)
        cluster.run { cluster.leader?.number != old.number && cluster.leader != nil }
        let again = cluster.read(.get(key: "k0"), at: others[0].number)
        #expect(cluster.answer(to: again, at: others[0].number)?.failure == nil)
        #expect(others[0].answers[read] != nil)
    }

    @Test("a leader whose own commands the others have no room for yields after a while, so that the entries behind them can commit")
    func refusedCommands() {
        let (cluster, old, _, value) = leaderOfFullFollowers()
        cluster.write(.set(key: "refused", value: value), at: old.number)
        cluster.run(for: .milliseconds(20))
        cluster.lets = { _ in true }
        func isAllCommitted() -> Bool { cluster.leader.map { $0.replica!.replica.view }.map { $0.commitIndex == $0.lastIndex } ?? false }
        cluster.run(for: .seconds(5))
        #expect(old.role == .leader && !isAllCommitted())
        let isFree = cluster.run(for: .seconds(20), until: isAllCommitted)
        #expect(isFree)
    }

    @Test("one request more than fits is refused at once")
    func tooManyRequests() throws {
        let cluster = VirtualCluster(3)
        cluster[1].limits.maxRequests = 10
        cluster[1].start(now: cluster.now)
        cluster.isolate(1)
        let ids = (0..<11).map { _ in cluster.write(.set(key: "a", value: .data("1")), at: 1) }
        cluster.run(for: .milliseconds(1))
        #expect(cluster[1].answers[ids[10]]?.failure == .tooManyWaiting)
        #expect(cluster[1].answers[ids[9]] == nil)
        // The room comes back when the others are answered.
        cluster.run(for: .seconds(4))
        #expect(ids[..<10].allSatisfy { cluster[1].answers[$0]?.failure == .noLeader })
        let next = cluster.write(.set(key: "a", value: .data("1")), at: 1)
        cluster.run(for: .milliseconds(1))
        #expect(cluster[1].answers[next] == nil)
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

    @Test("a full disk refuses writes, answers reads, and recovers by itself")
    func fullDisk() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        member.disk.capacity = member.disk.used
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
        var refusal: Failure?
        var kept = 0
        for number in 0..<200 where refusal == nil {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: 1)
            let answer = cluster.answer(to: write, at: 1)
            refusal = answer?.failure
            if answer?.outcome != nil { kept += 1 }
        }
        #expect(refusal == .diskFull)
        #expect(kept > 0)
        let read = cluster.read(.get(key: "k0"), at: 1)
        #expect(cluster.answer(to: read, at: 1)?.value == value)
        member.disk.capacity = .max
        cluster.run(for: .seconds(3))
        let write = cluster.write(.set(key: "after", value: value), at: 1)
        #expect(cluster.answer(to: write, at: 1)?.outcome != nil)
    }

    @Test("a follower on a full disk takes no more commands, still votes, and catches up when there is space")
    func fullFollower() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let full = cluster.members.first { $0.number != leader.number }!
        full.disk.capacity = full.disk.used
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
        for number in 0..<200 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number)
            #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
        }
        let isFull = full.replica!.replica.isDiskFull
        #expect(isFull)
        #expect(full.replica!.replica.revision < 200)
        // Its vote is what the healthy one needs now: a term and a vote are written on the full disk.
        cluster.isolate(leader.number)
        let other = cluster.members.first { $0.number != leader.number && $0.number != full.number }!
        cluster.run(for: .seconds(3))
        #expect(other.replica!.replica.role == .leader)
        cluster.heal()
        full.disk.capacity = .max
        cluster.run(for: .seconds(5))
        #expect(full.replica!.replica.revision == 201)
    }

    @Test("a follower on a full disk takes no more entries of a mirror")
    func fullFollowerOfMirror() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .milliseconds(200))
        let full = cluster.members[leader.number % 3]
        full.disk.capacity = full.disk.used
        func follow() {
            let revision = leader.replica!.replica.revision + 1
            let value = Value.data(Bytes([UInt8](repeating: 7, count: 1 << 10)))
            let entry = KeyEntry(
                key: Bytes(utf8: "k\(revision)"), value: value, created: revision, modified: revision, version: 1, lease: 0)
            let batch = MirrorBatch(after: revision - 1, changes: [KeyChange(key: entry.key, revision: revision, now: entry)], begins: true)
            #expect(cluster.answer(to: cluster.ask(leader.number, .mirror(batch)), at: leader.number)?.outcome?.revision == revision)
            cluster.run(for: .milliseconds(10))
        }
        for _ in 0..<1_000 where !full.replica!.replica.isDiskFull { follow() }
        let last = full.replica!.replica.view.lastIndex
        follow()
        let isRefused = full.replica!.replica.isDiskFull && full.replica!.replica.view.lastIndex == last
        #expect(isRefused)
    }

    @Test("a follower whose disk was full when it went away costs the others their past no longer")
    func fullAndGone() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let full = cluster.members.first { $0.number != leader.number }!
        full.disk.capacity = full.disk.used
        func write(_ number: Int) {
            let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
            _ = cluster.answer(to: cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number), at: leader.number)
        }
        for number in 0..<200 where !full.replica!.replica.isDiskFull { write(number) }
        cluster.run(for: .seconds(1))
        let (wasHeard, roomBefore) = (leader.replica!.replica.raft.hearsOfFullDisk, leader.replica!.replica.raft.leastDiskRoom)
        cluster.isolate(full.number)
        cluster.run(for: .seconds(5))
        let (isHeard, room) = (leader.replica!.replica.raft.hearsOfFullDisk, leader.replica!.replica.raft.leastDiskRoom)
        #expect(wasHeard && !isHeard)
        #expect(room > roomBefore)
    }

    @Test("beside a follower whose disk stays full, the others keep their newest changes for watchers")
    func fullFollowerAndPast() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let full = cluster.members.first { $0.number != leader.number }!
        full.disk.capacity = full.disk.used
        func write(_ value: Bytes) {
            _ = cluster.answer(to: cluster.write(.set(key: "k", value: .data(value)), at: leader.number), at: leader.number)
        }
        for _ in 0..<200 where !full.replica!.replica.isDiskFull { write(Bytes([UInt8](repeating: 7, count: 4 << 10))) }
        for _ in 0..<5 {
            cluster.run(for: .seconds(1))
            write("v")
        }
        cluster.run(for: .seconds(1))
        let (isHeard, earliest) = (leader.replica!.replica.raft.hearsOfFullDisk, leader.replica!.replica.earliestChange)
        let revision = leader.replica!.replica.revision
        #expect(isHeard && earliest <= revision - 2)
    }

    @Test("a leader whose disk is full hands over to one that has room, and writers go on")
    func fullLeader() throws {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        old.disk.capacity = old.disk.used
        let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))
        var refusal: Failure?
        for number in 0..<200 where refusal == nil {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: old.number)
            refusal = cluster.answer(to: write, at: old.number)?.failure
        }
        #expect(refusal == .diskFull)
        cluster.run(for: .seconds(3)) { cluster.leader.map { $0.number != old.number } ?? false }
        let away = old.number % 3 + 1
        let write = cluster.write(.set(key: "after", value: value), at: away)
        #expect(cluster.answer(to: write, at: away)?.outcome != nil)
        // Where nobody has room it stays with whoever leads: writes that wait for room would keep every vote from the disks.
        for member in cluster.members { member.disk.capacity = member.disk.used }
        let last = try #require(cluster.leader)
        for number in 0..<200 { _ = cluster.write(.set(key: Bytes(utf8: "l\(number)"), value: value), at: last.number) }
        cluster.run(for: .seconds(1))
        let term = last.replica!.replica.term
        cluster.run(for: .seconds(40))
        let kept = last.replica!.replica.term == term
        #expect(kept && last.role == .leader)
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
