import Base
import Consensus
import Keyspace
import Storage
import Testing
import VirtualDisk

@testable import Replica

@Suite("When snapshots are taken, and how fast")
struct SnapshotPolicyTests {
    private func budget(store: Int, last: Int) -> LogBudget {
        let segment = min(16 << 20, max(2 << 20, last / 32))
        return LogBudget(store: StoreSize(bytes: store), lastSnapshot: last, segment: segment, diskRoom: nil, ReplicaLimits())
    }

    private func cluster(_ size: Int, _ change: (inout ReplicaLimits) -> Void) -> (VirtualCluster, leader: VirtualMember) {
        let cluster = VirtualCluster(size)
        for member in cluster.members {
            change(&member.limits)
            cluster.restart(member.number, losing: .nothing)
        }
        defer { cluster.run(for: .milliseconds(500)) }
        return (cluster, cluster.electLeader())
    }

    private func write(_ count: Int, _ cluster: VirtualCluster) {
        let (value, leader) = (Value.data(Bytes([UInt8](repeating: 1, count: 5_000))), cluster.electLeader().number)
        for _ in 0..<count { _ = cluster.answer(to: cluster.write(.set(key: "k", value: value), at: leader), at: leader) }
    }

    private func requestSnapshot(_ member: VirtualMember, _ cluster: VirtualCluster) {
        member.turn.wantsSnapshot = true
        write(1, cluster)
        cluster.run(for: .seconds(1))
    }

    @Test("a store that grows to 16 GiB writes under 1.5 snapshot bytes for each byte, and its log stays bounded")
    func growth() {
        var (last, written) = (0, 0)
        for store in stride(from: 0, through: 16 << 30, by: 1 << 20) where store - last >= budget(store: store, last: last).start {
            (last, written) = (store, written + store)
            #expect(written < store / 2 * 3)
        }
        #expect(last > 4 << 30)
    }

    @Test("a store of constant size takes at most three times that on disk, or 128 MiB", arguments: [0, 10, 30, 50, 500, 16_000])
    func diskUse(mebibytes: Int) {
        let store = mebibytes << 20
        let budget = budget(store: store, last: store)
        let (peak, most) = (2 * store + budget.allowed + budget.kept, max(3 * store, 128 << 20))
        #expect(peak <= most && budget.start > store / 5)
    }

    @Test("pieces of any size add up to the same snapshot, which is about as large as estimated", arguments: [1, 5_000, 1 << 18])
    func pieces(bytes: Int) throws {
        let (cluster, leader) = cluster(1) { _ in }
        for number in 0..<120 {
            let value = Value.data(Bytes([UInt8](repeating: UInt8(number), count: number * 997 % 6_000)))
            cluster.write(.set(key: Bytes(utf8: "k\(number % 70)"), value: value), at: 1)
        }
        cluster.run(for: .seconds(1))
        let (frozen, estimate) = (leader.replica!.replica.core.keyspace.frozen(), leader.replica!.replica.core.keyspace.snapshotBytes)
        var byChunk = SnapshotEncoder(frozen, term: 1, configurationIndex: 0, configuration: "", chunkBytes: SnapshotFormat.chunkBytes)
        var (byPiece, chunks, pieces) = (byChunk, Bytes(), Bytes())
        while let chunk = byChunk.next() { chunks = chunks.appending(chunk) }
        while !byPiece.isDone { pieces = pieces.appending(byPiece.nextPiece(bytes: bytes)) }
        #expect(pieces == chunks)
        #expect(abs(estimate - chunks.count) < chunks.count / 20)
    }

    @Test("a compaction starts one common snapshot")
    func compaction() {
        let (cluster, leader) = cluster(3) { ($0.snapshotLogBytes, $0.leastDiskBytes, $0.leastKeptLogBytes) = (100_000, 0, 0) }
        write(100, cluster)
        requestSnapshot(leader, cluster)
        let before = cluster.members.map { $0.replica!.replica.snapshotter.snapshotNumber }
        write(60, cluster)
        #expect(cluster.members.map { $0.replica!.replica.snapshotter.snapshotNumber } == before)
        cluster.ask(leader.number, .compact(to: leader.replica!.replica.revision))
        cluster.run(for: .seconds(1))
        for (member, count) in zip(cluster.members, before) {
            let (number, bytes) = (member.replica!.replica.snapshotter.snapshotNumber, member.replica!.replica.core.snapshotBytes)
            #expect(number == count + 1 && bytes < 10_000)
            #expect(member.replica!.replica.digest?.index == leader.replica!.replica.view.snapshotIndex)
        }
    }

    @Test("a request starts a snapshot on all members, unless the log is short", arguments: [1, 3])
    func request(size: Int) {
        let (cluster, leader) = cluster(size) { _ in }
        var indexes: Set<Index> { Set(cluster.members.map { $0.replica!.replica.view.snapshotIndex }) }
        requestSnapshot(leader, cluster)
        #expect(indexes == [0])
        write(30, cluster)
        requestSnapshot(leader, cluster)
        #expect(indexes.count == 1 && indexes != [0])
    }

    @Test("a snapshot hurries when the store leaves little memory", arguments: [false, true])
    func memory(isTight: Bool) {
        let (cluster, leader) = cluster(1) {
            ($0.snapshotWorkBytes, $0.snapshotPause, $0.memoryBytes) = (4_096, .seconds(60), isTight ? 300_000 : 1 << 30)
        }
        write(30, cluster)
        requestSnapshot(leader, cluster)
        write(10, cluster)
        cluster.run(for: .seconds(1))
        let isDone = leader.replica!.replica.view.snapshotIndex > 0
        #expect(isDone == isTight)
    }

    @Test("the log is kept while a member of a large store may be restarting", arguments: [false, true])
    func restarting(isSlow: Bool) {
        let (cluster, leader) = cluster(3) {
            ($0.keptEntries, $0.keptLogBytesForOthers, $0.restartBytesPerSecond) = (0, 1_000, isSlow ? 10_000 : 1 << 30)
        }
        write(60, cluster)
        cluster.isolate(leader.number % 3 + 1)
        let last = leader.replica!.replica.view.lastIndex
        write(10, cluster)
        cluster.run(for: .seconds(11))
        requestSnapshot(leader, cluster)
        let view = leader.replica!.replica.view
        #expect(view.snapshotIndex > last && (view.firstIndex <= last.next) == isSlow)
    }
}
