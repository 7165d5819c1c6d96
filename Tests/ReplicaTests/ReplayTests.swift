import Base
import Consensus
import Keyspace
import Testing
import VirtualDisk

@testable import Replica

@Suite("A member that replays its log")
struct ReplayTests {
    private let cluster = VirtualCluster(3)
    private let leader: VirtualMember
    private let followers: [VirtualMember]
    /// Looks at 200 keys.
    private let costly = Request.Body.write(
        Command.transaction(Transaction(if: [Condition(.prefix("k"), .greater, .version(0))], [.delete(key: "a")])).encode(), session: 0,
        sequence: 0)

    init() {
        let leader = cluster.electLeader()
        (self.leader, followers) = (leader, cluster.members.filter { $0 !== leader })
        cluster.run(for: .milliseconds(200))
        for number in 0..<200 { cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: .data("v")), at: leader.number) }
        cluster.run(for: .milliseconds(200))
    }

    private func restartSlowly(_ member: VirtualMember) {
        member.areReadsHung = true
        cluster.restart(member.number, losing: .nothing)
        cluster.run(for: .seconds(1))
        #expect(member.isReplaying)
    }

    /// Restarts all members with other limits.
    private func limit(_ change: (inout ReplicaLimits) -> Void) -> VirtualMember {
        for member in cluster.members {
            change(&member.limits)
            cluster.restart(member.number, losing: .nothing)
        }
        defer { cluster.run(for: .seconds(1)) }
        return cluster.electLeader()
    }

    @Test("is the last choice in a handover", arguments: [0, 1])
    func handover(slow: Int) {
        restartSlowly(followers[slow])
        cluster.ask(leader.number, .transferLeadership(to: nil))
        cluster.run(for: .milliseconds(200))
        #expect(cluster.leader === followers[1 - slow])
    }

    @Test("may also be one that was cut off, and has got many entries at once", arguments: [0, 1])
    func backlog(slow: Int) {
        let leader = limit { $0.workPerTurn = 100 }
        let followers = cluster.members.filter { $0 !== leader }
        cluster.isolate(followers[slow].number)
        for _ in 0..<200 { cluster.ask(leader.number, costly) }
        cluster.run(for: .milliseconds(300))
        followers[slow].turnTime = .milliseconds(20)
        cluster.heal()
        #expect(cluster.run { followers[slow].replica!.replica.view.commitIndex == leader.replica!.replica.view.commitIndex })
        cluster.run(for: .milliseconds(1_200))
        #expect(leader.replica!.replica.heir == followers[1 - slow].id)
    }

    @Test("hands over when it is elected, so that writes go on", arguments: [false, true])
    func elected(isOldLeaderGone: Bool) {
        restartSlowly(followers[0])
        cluster.ask(leader.number, .transferLeadership(to: followers[0].id))
        #expect(cluster.run(for: .seconds(1)) { cluster.leader === followers[0] })
        if isOldLeaderGone { cluster.isolate(leader.number) }
        #expect(cluster.run(for: .seconds(3)) { cluster.leader != nil && cluster.leader !== followers[0] })
        let asked = followers[1].number
        #expect(cluster.answer(to: cluster.write(.delete(key: "k1"), at: asked), at: asked)?.outcome != nil)
    }

    @Test("is not done before it has the entries that a new leader has committed")
    func newLeader() {
        let away = followers[0]
        cluster.isolate(away.number)
        cluster.write(.delete(key: "k1"), at: leader.number)
        cluster.ask(leader.number, .transferLeadership(to: followers[1].id))
        cluster.run(for: .milliseconds(300))
        // Only probes that it must refuse reach it.
        let last = away.replica!.replica.view.lastIndex
        cluster.lets = { if $0.to == away.id, case .appendEntries(let append) = $0.body { append.prevLogIndex > last } else { true } }
        cluster.heal()
        cluster.restart(away.number, losing: .nothing)
        #expect(cluster.run { away.replica!.replica.leader == followers[1].id })
        #expect(away.isReplaying)
        cluster.lets = { _ in true }
        #expect(cluster.run { !away.isReplaying })
    }

    @Test("makes the leader rest between costly turns, unless it lacks entries", arguments: [false, true], [false, true])
    func rests(isReplaying: Bool, lacksEntries: Bool) {
        let leader = limit { $0.workPerTurn = 100 }
        let follower = cluster[leader.number % 3 + 1]
        if isReplaying { restartSlowly(follower) }
        follower.isDiskHung = lacksEntries
        _ = cluster.answer(to: cluster.write(.delete(key: "a"), at: leader.number), at: leader.number)
        let writes = (0..<5).map { _ in cluster.ask(leader.number, costly) }
        leader.turnTime = .milliseconds(5)
        #expect(cluster.answer(to: writes[0], at: leader.number)?.outcome != nil)
        let first = cluster.now
        #expect(cluster.answer(to: writes[4], at: leader.number)?.outcome != nil)
        #expect(cluster.now - first == .milliseconds(isReplaying && !lacksEntries ? 40 : 20))
    }

    @Test("holds up the leader for half a minute at most")
    func patience() {
        restartSlowly(followers[0])
        #expect(leader.replica!.replica.core.raft.hearsOfReplay == true)
        cluster.run(for: .seconds(30))
        #expect(leader.replica!.replica.core.raft.hearsOfReplay == false && followers[0].isReplaying)
    }

    @Test("has little work to repeat: costly entries start a snapshot, however short the log is")
    func snapshotAfterWork() {
        let leader = limit { $0.snapshotAfterWork = 10_000 }
        #expect(cluster.members.allSatisfy { $0.replica!.replica.view.snapshotIndex == 0 })
        for _ in 0..<60 { cluster.ask(leader.number, costly) }
        cluster.run(for: .seconds(1))
        let covered = leader.replica!.replica.view.snapshotIndex
        #expect(covered > 0 && cluster.members.allSatisfy { $0.replica!.replica.view.snapshotIndex == covered })
        cluster.ask(leader.number, costly)
        cluster.run(for: .seconds(1))
        #expect(leader.replica!.replica.view.snapshotIndex == covered)
    }

    @Test("gets that snapshot in the place of the costly entries when it was away for long")
    func away() {
        let leader = limit { $0.snapshotAfterWork = 10_000 }
        cluster.isolate(leader.number % 3 + 1)
        cluster.run(for: .seconds(11))
        for _ in 0..<60 { cluster.ask(leader.number, costly) }
        cluster.run(for: .seconds(1))
        cluster.heal()
        #expect(cluster.run { cluster.snapshotReplies.contains(.installed) })
    }

    @Test("gets no such snapshot where a disk may have no room for it")
    func tightDisk() {
        followers[0].disk.capacity = followers[0].disk.used
        let leader = limit { $0.snapshotAfterWork = 10_000 }
        for number in 0..<6 {
            cluster.write(
                .set(key: Bytes(utf8: "large\(number)"), value: .data(Bytes([UInt8](repeating: 1, count: 7_000)))), at: leader.number)
        }
        for _ in 0..<60 { cluster.ask(leader.number, costly) }
        cluster.run(for: .seconds(1))
        #expect(leader.replica!.replica.isReplayLong && leader.replica!.replica.view.snapshotIndex == 0)
    }
}
