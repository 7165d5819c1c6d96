import Base
import Consensus
import Keyspace
import Storage
import Testing
import VirtualDisk

@testable import Replica

@Suite("Members on small disks, and members that are left alone")
struct SmallDiskTests {
    private func value(_ number: Int, _ bytes: Int = 2_000) -> Value {
        .data(Bytes([UInt8](repeating: UInt8(number % 251), count: bytes)))
    }

    @Test("three keys that are written again and again never fill a small disk")
    func fewKeys() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        member.disk.capacity = member.disk.used + 600_000
        for number in 0..<1_500 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number % 3)"), value: value(number)), at: 1)
            let answer = cluster.answer(to: write, at: 1)
            guard answer?.outcome != nil else {
                Issue.record("write \(number): \(String(describing: answer))")
                return
            }
        }
        #expect(member.replica!.replica.view.snapshotIndex > 0)
    }

    @Test("a disk that others fill is given back the log, by a snapshot, before a write is refused")
    func givesBack() throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        for number in 0..<150 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number % 3)"), value: value(number)), at: 1)
            #expect(cluster.answer(to: write, at: 1)?.outcome != nil)
        }
        #expect(member.replica!.replica.view.snapshotIndex == 0)
        member.disk.capacity = member.disk.used + 15_000
        for number in 150..<600 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number % 3)"), value: value(number)), at: 1)
            let answer = cluster.answer(to: write, at: 1)
            guard answer?.outcome != nil else {
                Issue.record("write \(number): \(String(describing: answer))")
                return
            }
        }
        #expect(member.replica!.replica.view.snapshotIndex > 0)
    }

    @Test("a write that would take the room of a snapshot waits for it, though not for ever", arguments: [true, false])
    func outruns(snapshotEnds: Bool) throws {
        let cluster = VirtualCluster(1)
        let member = cluster.electLeader()
        member.disk.capacity = member.disk.used + 600_000
        member.isWorkHung = true
        for number in 0..<1_000 {
            let write = cluster.write(.set(key: "k", value: value(number)), at: 1)
            guard cluster.run(for: .milliseconds(200), until: { member.answers[write] != nil }) else {
                member.isWorkHung = !snapshotEnds
                let answer = try #require(cluster.answer(to: write, at: 1))
                #expect(answer.failure == (snapshotEnds ? nil : .diskFull))
                return
            }
            try #require(member.answers[write]?.outcome != nil)
        }
        Issue.record("no write had to wait")
    }

    @Test("after all have died, one that starts alone still serves local reads of what was committed")
    func alone() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader().number
        for number in 0..<60 {
            let write = cluster.write(.set(key: Bytes(utf8: "k\(number)"), value: value(number, 300)), at: leader)
            #expect(cluster.answer(to: write, at: leader)?.outcome != nil)
        }
        cluster.run(for: .milliseconds(500))
        for number in 1...3 { cluster.isolate(number) }
        for number in 1...3 {
            cluster.restart(number)
            cluster.run(for: .milliseconds(200))
            let read = cluster.read(.get(key: "k59"), at: number, .local)
            #expect(cluster.answer(to: read, at: number)?.value == value(59, 300), "n\(number)")
        }
        cluster.heal()
        let healed = cluster.run(for: .seconds(5)) { cluster.leader != nil }
        #expect(healed)
    }
}
