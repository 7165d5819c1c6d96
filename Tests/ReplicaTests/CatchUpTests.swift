import Base
import Consensus
import Keyspace
import Testing
import VirtualDisk

@testable import Replica

@Suite("Members that catch up")
struct CatchUpTests {
    /// Overwrites 100 keys, which count as 26 KB.
    private func write(_ count: Int, to cluster: VirtualCluster) {
        let leader = cluster.electLeader().number
        for number in 0..<count {
            cluster.write(.set(key: Bytes(utf8: "key \(number % 100)"), value: .data(Bytes(repeatElement(7, count: 60)))), at: leader)
            if number % 10 == 9 { cluster.run(for: .milliseconds(10)) }
        }
    }

    @Test("a follower restarts to load a snapshot only if both stores do not fit", arguments: [1_000, 60_000, 400_000])
    func reload(installBytes: Int) {
        let cluster = VirtualCluster(3)
        for member in cluster.members {
            (member.limits.snapshotLogBytes, member.limits.leastDiskBytes, member.limits.keptEntries) = (6_000, 0, 5)
            member.limits.installBytes = installBytes
            cluster.restart(member.number, losing: .nothing)
        }
        write(100, to: cluster)
        let leader = cluster.electLeader()
        let follower = cluster[leader.number % 3 + 1]
        cluster.isolate(follower.number)
        cluster.run(for: .seconds(12))
        write(600, to: cluster)
        cluster.run(for: .seconds(2))
        cluster.heal()
        cluster.run(for: .seconds(3))
        #expect(follower.failure?.description == (installBytes < 400_000 ? ReplicaFailure.mustReload.description : nil))
        if !follower.isUp { cluster.restart(follower.number) }
        cluster.run(for: .seconds(3))
        let digests = cluster.members.map { $0.replica!.replica.digestOfEverything() }
        #expect(Set(digests).count == 1 && cluster.snapshotReplies.count { $0 == .installed } == 1)
    }

    @Test("a newcomer behind a slow link catches up though writes go on: the log is kept for it", arguments: [false, true])
    func slowLink(isNew: Bool) throws {
        let cluster = VirtualCluster(3, newcomers: 1)
        for member in cluster.members {
            member.limits.snapshotLogBytes = 6_000
            member.limits.leastDiskBytes = 0
            member.limits.keptEntries = 5
            cluster.restart(member.number, losing: .nothing)
        }
        let leader = cluster.electLeader()
        let slow = isNew ? 4 : leader.number % 3 + 1
        if !isNew { cluster.isolate(slow) }
        var written = 0
        func write() {
            let value = Value.data(Bytes([UInt8](repeating: 7, count: 60)))
            cluster.write(.set(key: Bytes(utf8: "key \(written % 400)"), value: value), at: leader.number)
            written += 1
        }
        for _ in 0..<800 {
            write()
            if written % 10 == 0 { cluster.run(for: .milliseconds(10)) }
        }
        cluster.heal()
        cluster.bytesPerSecond[slow] = 60_000
        if isNew {
            cluster.ask(
                leader.number, .changeMembers(.add(.init(id: 4, name: "n4", address: "h:4"))), deadline: .never)
        }
        let before = cluster.snapshotReplies.count { $0 == .installed }
        // Some 35 KB a second: each snapshot takes longer than the next one needs to be taken.
        var isUpToDate = false
        for _ in 0..<1_500 where !isUpToDate {
            for _ in 0..<6 { write() }
            cluster.run(for: .milliseconds(20))
            let peer = leader.replica!.replica.view.peers.first { $0.id == cluster[slow].id }
            isUpToDate =
                leader.replica!.replica.configuration[cluster[slow].id]?.isVoter == true
                && peer?.mode == .replicate && leader.replica!.replica.appliedIndex.rawValue < (peer?.match.rawValue ?? 0) + 50
        }
        let view = leader.replica!.replica.view
        #expect(isUpToDate, "\(view)")
        let installed = cluster.snapshotReplies.count { $0 == .installed } - before
        #expect(installed <= 2, "\(installed) snapshots")
    }

    /// Offers 200 KB a second while a newcomer joins over a slower link. `lastEntries`: how many of 200 writes are taken afterwards.
    private func outrun(link: Int) -> (isVoter: Bool, snapshots: Int, lastEntries: Int) {
        let cluster = VirtualCluster(3, newcomers: 1)
        for member in cluster.members {
            (member.limits.snapshotLogBytes, member.limits.leastDiskBytes, member.limits.keptEntries) = (20_000, 0, 5)
            (member.limits.keptLogBytesForOthers, member.limits.pacedBytesPerSecond) = (150_000, 20_000)
            cluster.restart(member.number, losing: .nothing)
        }
        let leader = cluster.electLeader()
        // Otherwise the snapshot, and with it the log that may be kept, would grow with every write.
        cluster.ask(leader.number, .setHistory(HistoryChange(bytes: 0)))
        var written = 0
        func write(rounds: Int, until isDone: () -> Bool = { false }) {
            for _ in 0..<rounds where !isDone() {
                for _ in 0..<4 where leader.replica!.replica.inFlight.count < 8 {
                    let value = Value.data(Bytes(repeatElement(7, count: 1_000)))
                    cluster.write(.set(key: Bytes(utf8: "key \(written % 100)"), value: value), at: leader.number)
                    written += 1
                }
                cluster.run(for: .milliseconds(20))
            }
        }
        func isVoter() -> Bool { leader.replica!.replica.configuration[cluster[4].id]?.isVoter == true }
        write(rounds: 100)
        cluster.bytesPerSecond[4] = link
        cluster.ask(leader.number, .changeMembers(.add(.init(id: 4, name: "n4", address: "h:4"))), deadline: .never)
        write(rounds: 2_000, until: isVoter)
        let (snapshots, before) = (cluster.snapshotReplies.count { $0 == .installed }, written)
        write(rounds: 50)
        return (isVoter(), snapshots, written - before)
    }

    @Test("writers that outrun a newcomer are slowed until it votes, so one snapshot is enough")
    func pacedWriters() {
        let result = outrun(link: 120_000)
        #expect(result.isVoter && result.snapshots == 1 && result.lastEntries >= 190, "\(result)")
    }

    @Test("writers stop waiting for a newcomer that is too slow even for their least rate")
    func hopelessNewcomer() {
        let result = outrun(link: 8_000)
        #expect(!result.isVoter && result.lastEntries >= 190, "\(result)")
    }
}
