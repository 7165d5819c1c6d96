import Base
import Consensus
import Keyspace
import Storage
import Testing
import VirtualDisk

@testable import Replica

@Suite("Members whose disks are full")
struct FullDiskTests {
    private let value = Value.data(Bytes([UInt8](repeating: 7, count: 4 << 10)))

    private func clusterWithFullFollower() -> (VirtualCluster, leader: VirtualMember, full: VirtualMember) {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let full = cluster.members.first { $0.number != leader.number }!
        full.disk.capacity = full.disk.used
        return (cluster, leader, full)
    }

    /// Leaves the member no more space, and writes until it refuses.
    private func fill(_ member: VirtualMember, in cluster: VirtualCluster) -> (refusal: Failure?, kept: Int) {
        member.disk.capacity = member.disk.used
        var refusal: Failure?
        var kept = 0
        for number in 0..<200 where refusal == nil {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: member.number)
            let answer = cluster.answer(to: write, at: member.number)
            refusal = answer?.failure
            if answer?.outcome != nil { kept += 1 }
        }
        return (refusal, kept)
    }

    @Test("a full disk refuses writes, answers reads, and recovers by itself")
    func fullDisk() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        let (refusal, kept) = fill(member, in: cluster)
        #expect(refusal == .diskFull)
        #expect(kept > 0)
        let read = cluster.read(.get(key: "k0"), at: 1)
        #expect(cluster.answer(to: read, at: 1)?.value == value)
        member.disk.capacity = .max
        cluster.run(for: .seconds(3))
        let write = cluster.write(.set(key: "after", value: value), at: 1)
        #expect(cluster.answer(to: write, at: 1)?.outcome != nil)
    }

    @Test("a follower with a full disk is offered few batches, and catches up at once when it has room")
    func fewOffers() {
        let (cluster, leader, full) = clusterWithFullFollower()
        for number in 0..<100 {
            _ = cluster.answer(to: cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number), at: leader.number)
        }
        #expect(cluster.run(for: .seconds(20)) { full.replica!.replica.isLeftBehind })
        let before = cluster.sent.count
        cluster.run(for: .seconds(5))
        #expect(cluster.sent[before...].count { $0.to == full.id && $0.hasEntries } <= 10)
        full.disk.capacity = .max
        #expect(cluster.run(for: .seconds(3)) { full.replica!.replica.appliedIndex == leader.replica!.replica.appliedIndex })
    }

    @Test("beside a full disk that lacks no entry a healthy member cannot be removed; the full one can")
    func removalBesideFullDisk() throws {
        let (cluster, leader, full) = clusterWithFullFollower()
        for number in 0..<200 where !full.replica!.replica.isDiskFull {
            _ = cluster.answer(to: cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number), at: leader.number)
        }
        func remove(_ number: Int) -> Answer.Result? {
            let asked = cluster.ask(leader.number, .changeMembers(.remove(name: "n\(number)")))
            return cluster.answer(to: asked, at: leader.number, within: .seconds(20))
        }
        let refusal = try #require(remove(6 - leader.number - full.number)?.failure)
        #expect(refusal.message.contains("n\(full.number) cannot write"), "\(refusal)")
        #expect(remove(full.number)?.members?.voters.count == 2)
    }

    @Test("a follower on a full disk takes no more commands, still votes, and catches up when there is space")
    func fullFollower() throws {
        let (cluster, leader, full) = clusterWithFullFollower()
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
        let (cluster, leader, full) = clusterWithFullFollower()
        func write(_ number: Int) {
            _ = cluster.answer(to: cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value), at: leader.number), at: leader.number)
        }
        for number in 0..<200 where !full.replica!.replica.isDiskFull { write(number) }
        cluster.run(for: .seconds(1))
        let (wasHeard, roomBefore) = (leader.replica!.replica.core.raft.hearsOfFullDisk, leader.replica!.replica.core.raft.leastDiskRoom)
        cluster.isolate(full.number)
        cluster.run(for: .seconds(5))
        let (isHeard, room) = (leader.replica!.replica.core.raft.hearsOfFullDisk, leader.replica!.replica.core.raft.leastDiskRoom)
        #expect(wasHeard && !isHeard)
        #expect(room > roomBefore)
    }

    @Test("beside a follower whose disk stays full, the others keep their newest changes for watchers")
    func fullFollowerAndPast() throws {
        let (cluster, leader, full) = clusterWithFullFollower()
        func write(_ value: Bytes) {
            _ = cluster.answer(to: cluster.write(.set(key: "k", value: .data(value)), at: leader.number), at: leader.number)
        }
        for _ in 0..<200 where !full.replica!.replica.isDiskFull { write(Bytes([UInt8](repeating: 7, count: 4 << 10))) }
        for _ in 0..<5 {
            cluster.run(for: .seconds(1))
            write("v")
        }
        cluster.run(for: .seconds(1))
        let (isHeard, earliest) = (leader.replica!.replica.core.raft.hearsOfFullDisk, leader.replica!.replica.earliestChange)
        let revision = leader.replica!.replica.revision
        #expect(isHeard && earliest <= revision - 2)
    }

    @Test("a leader waits for its compaction to be applied, also after a client has compacted to the same revision")
    func oneCompactionAtATime() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        for _ in 0..<3 { _ = cluster.answer(to: cluster.write(.set(key: "k", value: value), at: 1), at: 1) }
        _ = cluster.answer(to: cluster.ask(1, .compact(to: member.replica!.replica.revision, isOnce: true)), at: 1)
        var room = DiskRoom()
        room.noteFailedSnapshot(pastBytes: 0, member.replica!.replica.core)
        for _ in 0..<5 { room.relieveDisks(&member.replica!.replica.core) }
        let proposals = member.replica!.replica.core.input.proposals.count
        #expect(proposals == 1)
    }

    @Test("a leader whose disk is full hands over to one that has room, and writers go on")
    func fullLeader() throws {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        #expect(fill(old, in: cluster).refusal == .diskFull)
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
}
