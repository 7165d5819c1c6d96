import Base
import Consensus
import Keyspace
import Node
import Testing
import VirtualDisk

@testable import Replica

@Suite("A member that is short of memory")
struct MemoryTests {
    private static let budget = 1 << 20
    private let cluster = VirtualCluster(3)
    private let leader: VirtualMember

    /// With 40 keys of 5,000 bytes, and no history.
    init() {
        for member in cluster.members {
            (member.limits.memoryBytes, member.limits.snapshotPause) = (Self.budget, .seconds(60))
            (member.limits.snapshotWorkBytes, member.limits.snapshotChunkBytes) = (4_096, 4_096)
            cluster.restart(member.number, losing: .nothing)
        }
        leader = cluster.electLeader()
        cluster.run(for: .seconds(1))
        _ = result(.setHistory(HistoryChange(bytes: 0)))
        write("a", 0..<20)
        write("b", 0..<20)
    }

    private let bounds = MemoryBounds(budget: budget)
    private var isPaced: Bool { leader.replica!.replica.memory.pace.bytesPerSecond != nil }
    private var status: MemoryStatus { leader.replica!.replica.memoryStatus }

    private func result(_ body: Request.Body) -> Answer.Result? { cluster.answer(to: cluster.ask(leader.number, body), at: leader.number) }

    private func set(_ key: String) -> RequestID {
        cluster.write(.set(key: Bytes(utf8: key), value: .data(Bytes([UInt8](repeating: 1, count: 5_000)))), at: leader.number)
    }

    private func write(_ prefix: String, _ numbers: some Sequence<Int>) {
        for number in numbers { #expect(cluster.answer(to: set("\(prefix)\(number)"), at: leader.number)?.outcome != nil) }
    }

    private func freeze(_ prefix: Bytes) -> RequestID {
        let id = cluster.ask(leader.number, .freeze(.local, for: .read(.prefix(prefix))))
        _ = cluster.answer(to: id, at: leader.number)
        return id
    }

    private func measure(_ bytes: Int, at member: VirtualMember? = nil) {
        (member ?? leader).turn.memoryInUse = bytes
        cluster.run(for: .milliseconds(60))
    }

    @Test("A version retains each of its own records once, and no other")
    func counting() {
        let reader = freeze("a")
        write("b", 0..<20)
        write("a", 20..<25)
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) == 0)
        write("a", [1, 1, 1, 2])
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) == 2 * (2 + 5_000 + 192))
        leader.replica!.replica.narrowVersion(reader, to: .span(from: "a5", before: "b"), keepsHistory: false)
        write("a", [3, 5])
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) == 3 * (2 + 5_000 + 192))
    }

    @Test("Values that the history holds too count only once it has dropped them")
    func sharing() {
        _ = result(.setHistory(HistoryChange(bytes: 1 << 30)))
        let reader = freeze("a")
        write("a", [1])
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) == 192)
        _ = result(.setHistory(HistoryChange(bytes: 0)))
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) == 2 + 5_000 + 192)
    }

    @Test("Only the stalled reader that retains the most is ended")
    func slowestReader() {
        let (slow, unaffected) = (freeze("a"), freeze("b"))
        write("a", 0..<15)
        let recent = freeze("a")
        write("a", 15..<20)
        cluster.run(for: leader.limits.readerPatience)
        measure(Self.budget / 2)
        #expect(leader.endedReaders.isEmpty)
        measure(MemoryBounds(budget: Self.budget).readers + 1_000)
        #expect(leader.endedReaders == [slow] && ![recent, unaffected].contains(slow))
    }

    @Test("A follower's shortage makes every member drop the same history, the recent last", arguments: [false, true])
    func history(isCritical: Bool) {
        _ = result(.setHistory(HistoryChange(bytes: 1 << 30)))
        write("a", 0..<20)
        let revision = leader.replica!.replica.revision
        cluster.run(for: .seconds(1))
        #expect(leader.replica!.replica.compactedRevision == revision - 20)
        measure(isCritical ? Self.budget : bounds.readers, at: cluster[leader.number % 3 + 1])
        cluster.run(for: .seconds(1))
        if !isCritical {
            #expect(leader.replica!.replica.compactedRevision == revision - 20 && isPaced)
            cluster.run(for: .seconds(9))
        }
        #expect(!isPaced)
        #expect(cluster.members.map { $0.replica!.replica.compactedRevision } == [revision, revision, revision])
    }

    @Test("History pays for the memory of connections, and writers do not", arguments: [false, true])
    func connections(isNearlyFull: Bool) {
        _ = result(.setHistory(HistoryChange(bytes: 1 << 30)))
        write("a", 0..<20)
        let revision = leader.replica!.replica.revision
        leader.turn.connectionBytes = Self.budget / 8
        measure(isNearlyFull ? bounds.writers : bounds.history)
        #expect(isNearlyFull || status.isShort)
        cluster.run(for: .seconds(1))
        #expect(status.pacings == 0)
        #expect((leader.replica!.replica.compactedRevision > revision - 20) == isNearlyFull)
        let writes = (0..<2).map { set("b\($0)") }
        cluster.run(for: .milliseconds(50))
        #expect(writes.allSatisfy { leader.answers[$0]?.outcome != nil })
        #expect(leader.replica!.replica.memory.pace.bytesPerSecond ?? .max == .max)
    }

    enum Ending: CaseIterable { case stall, time, memory }

    @Test("Writers are slowed for a reader, until it stalls, takes too long or memory runs out", arguments: Ending.allCases)
    func pacing(ending: Ending) {
        let reader = freeze("a")
        func read(seconds: Int) {
            for _ in 0..<seconds {
                leader.replica!.replica.noteProgress(ofVersion: reader, at: cluster.now)
                cluster.run(for: .seconds(1))
            }
        }
        write("a", 0..<20)
        measure(bounds.writers)
        read(seconds: 10)
        write("b", [0])
        let waiting = (0..<20).map { set("b\($0)") }
        cluster.run(for: .milliseconds(500))
        #expect(waiting.allSatisfy { leader.answers[$0] == nil })
        read(seconds: 1)
        #expect(waiting.allSatisfy { leader.answers[$0]?.outcome != nil } && leader.endedReaders.isEmpty)
        switch ending {
        case .stall: cluster.run(for: .seconds(5))
        case .time: read(seconds: 110)
        case .memory: measure(bounds.critical + 1_000)
        }
        cluster.run(for: .milliseconds(200))
        #expect(leader.endedReaders == [reader] && !isPaced)
    }

    @Test("Counts that the measurement refutes end no reader")
    func overcount() {
        for _ in 0..<12 {
            for _ in 0..<20 { _ = freeze("a") }
            for number in 0..<20 {
                write("b", [number])
                measure(Self.budget / 4)
            }
        }
        #expect(leader.endedReaders.isEmpty && !status.isShort)
    }

    @Test("Entries that are applied from the disk after a measurement count on top of it")
    func replayAfterMeasurement() {
        let member = cluster[leader.number % 3 + 1]
        cluster.restart(member.number, losing: .nothing)
        var store: Int { member.replica!.replica.space.storeBytes }
        for _ in 0..<20 {
            member.turn.memoryInUse = store + 100_000
            member.step(now: cluster.now)
            member.runDisk(now: cluster.now)
        }
        #expect(store > 10_000 && member.replica!.replica.memoryStatus.bytesInUse == store + 100_000)
    }

    @Test("A compaction that passes a reader's version takes no memory, and so does not end it")
    func compactionPassesReader() {
        _ = result(.setHistory(HistoryChange(bytes: 1 << 30)))
        let (reader, revision) = (freeze("a"), leader.replica!.replica.revision)
        write("a", 0..<20)
        measure(bounds.writers)
        #expect(leader.replica!.replica.retainedRecordBytes(of: reader) < 10_000)
        _ = result(.compact(to: revision + 1))
        cluster.run(for: .milliseconds(100))
        #expect(leader.endedReaders.isEmpty && leader.replica!.replica.retainedRecordBytes(of: reader) > 100_000)
    }

    @Test("Writes wait for a snapshot, but not for one that hangs", arguments: [false, true])
    func delay(hangs: Bool) {
        (leader.isWorkHung, leader.turn.wantsSnapshot) = (true, true)
        write("c", [0])
        cluster.run(for: .milliseconds(100))
        write("b", 0..<10)
        measure(Self.budget)
        let delayed = set("b10")
        #expect(cluster.answer(to: delayed, at: leader.number, within: .seconds(1)) == nil && status.delays == 1)
        leader.isWorkHung = hangs
        #expect(cluster.answer(to: delayed, at: leader.number)?.outcome != nil)
        cluster.run(for: .milliseconds(500))
        #expect(status.abandonedSnapshots == (hangs ? 1 : 0) && (leader.replica!.replica.view.snapshotIndex > 0) == !hangs)
    }

    @Test("No snapshot begins beside a long entry that leaves it no room", arguments: [true, false])
    func snapshotBesideLongEntry(isShort: Bool) {
        for number in 0..<200 { cluster.write(.set(key: Bytes(utf8: "c\(number)"), value: .data("v")), at: leader.number) }
        cluster.run(for: .seconds(1))
        if isShort { measure(bounds.readers - 20_000) }
        leader.isWorkHung = true
        let deletion = Command.single(.deleteRange(.prefix("c"), wantsBefore: false))
        _ = cluster.ask(leader.number, .write(deletion.encode(), session: 0, sequence: 0).allowing(LongEntry.allowance))
        cluster.run(for: .milliseconds(100))
        leader.replica!.replica.demandSnapshot()
        cluster.run(for: .milliseconds(100))
        let (isApplying, hasBegun) = (leader.replica!.replica.isApplyingLongEntry, leader.replica!.replica.snapshotter.encoding != nil)
        #expect(isApplying && hasBegun == !isShort)
    }

    @Test("A conversion goes by the smallest voter")
    func conversionRoom() {
        let peers = ([(2, 100), (3, 10), (4, nil)] as [(UInt64, Int?)]).map { id, quota in
            var hello = Hello(cluster: 0, from: MemberID(id), to: 0, name: "n\(id)", address: "", configuration: nil, version: "")
            hello.features.largerQuota = quota
            return hello
        }
        let room = ConversionRoom(own: "n1", quota: 1_000, peers: peers) { $0.from != 3 }
        #expect(room.quota == 100 && room.lacking(ConversionRoom.quota(for: 94)).isEmpty)
        #expect(room.lacking(ConversionRoom.quota(for: 96)).map(\.name) == ["n2"])
    }
}
