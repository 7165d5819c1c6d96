import Archive
import Base
import Consensus
import Keyspace
import Replica
import Testing

@Suite("The revision that a leader names for a time")
struct LeaderTimesTests {
    private func moment(_ ms: UInt64) -> Archiver.Moment { Archiver.Moment(now: .zero + .milliseconds(ms), wallMs: ms) }

    @Test("A leader cannot date an entry that its followers may have applied seconds earlier", arguments: [1, 3], [true, false])
    func lateApplying(members: Int, isPaused: Bool) {
        let cluster = VirtualCluster(members)
        let leader = cluster.electLeader()
        var times = AppliedTimes()
        var wallMs: UInt64 = 0
        func run(until endMs: UInt64) {
            while wallMs < endMs {
                cluster.run(for: .milliseconds(50))
                wallMs += 50
                times.note(leader.replica!.replica, at: moment(wallMs))
            }
        }
        run(until: 2_000)
        leader.isWorkHung = true
        let write = Command.single(.set(key: "a", value: .data("v")))
        _ = cluster.ask(leader.number, .write(write.encode(), session: 0, sequence: 0).allowing(LongEntry.allowance))
        run(until: isPaused ? 2_100 : 5_000)
        let expected: UInt64? = members == 1 ? 1 : nil
        wallMs = 5_000
        #expect(times.revision(at: 4_000, asked: moment(wallMs)) == expected)
        leader.isWorkHung = false
        run(until: 9_000)
        #expect([1_900, 4_000, 8_000].map { times.revision(at: $0, asked: moment(wallMs)) } == [1, expected, 2])
    }

    @Test("A leader that is left alone cannot date an entry that the removed member may have applied")
    func leftAlone() {
        let cluster = VirtualCluster(2)
        let leader = cluster.electLeader()
        var times = AppliedTimes()
        let write = Command.single(.set(key: "a", value: .data("v")))
        for wallMs in stride(from: UInt64(50), through: 5_000, by: 50) {
            if wallMs == 2_000 {
                leader.isWorkHung = true
                _ = cluster.ask(leader.number, .write(write.encode(), session: 0, sequence: 0).allowing(LongEntry.allowance))
                _ = cluster.ask(leader.number, .changeMembers(.remove(name: "n\(3 - leader.number)")))
            }
            cluster.run(for: .milliseconds(50))
            times.note(leader.replica!.replica, at: moment(wallMs))
        }
        #expect(leader.replica!.replica.memberCount == 1)
        #expect([1_900, 4_000].map { times.revision(at: $0, asked: moment(5_000)) } == [1, nil])
    }

    @Test("A leader that is asked before its first turn after a pause names no revision for the pause, unless alone", arguments: [1, 3])
    func askedOnResuming(members: Int) {
        let cluster = VirtualCluster(members)
        let leader = cluster.electLeader()
        var times = AppliedTimes()
        for wallMs in stride(from: UInt64(50), through: 2_000, by: 50) {
            cluster.run(for: .milliseconds(50))
            times.note(leader.replica!.replica, at: moment(wallMs))
        }
        // The client's clock may be ahead.
        #expect([1_900, 6_000].map { times.revision(at: $0, asked: moment(2_050)) } == [1, 1])
        #expect([1_900, 6_000].map { times.revision(at: $0, asked: moment(7_000)) } == [1, members == 1 ? 1 : nil])
    }
}
