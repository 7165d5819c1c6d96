import Base
import Consensus
import Keyspace
import Replica
import Testing

@Suite("What a cluster remembers of its past")
struct PastTests {
    @Test("Any member compacts the past and changes its limits, and all keep the same")
    func agreement() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        cluster.run(for: .seconds(3))
        for value in ["1", "2", "3"] as [Bytes] {
            let write = cluster.write(.set(key: "a", value: .data(value)), at: leader.number)
            #expect(cluster.answer(to: write, at: leader.number)?.outcome != nil)
        }
        for (place, number) in (1...3).enumerated() {
            let revision = UInt64(place + 2)
            let past = cluster.ask(number, .read(.single(.past(revision, .strlen(key: "a"))), .linearizable))
            #expect(cluster.answer(to: past, at: number)?.outcome?.result == .single(.length(1)))
            let compaction = cluster.answer(to: cluster.ask(number, .compact(to: revision)), at: number)?.outcome
            #expect(compaction == Outcome(revision: 4, result: .compacted(revision)))
        }
        let change = HistoryChange(ageMs: 5_000)
        #expect(cluster.answer(to: cluster.ask(2, .setHistory(change)), at: 2)?.outcome?.result == .compacted(4))
        cluster.run(for: .seconds(1))
        for member in cluster.members {
            let status = member.replica!.replica.historyStatus
            #expect(status.compacted == 4 && status.limits == HistoryLimits(ageMs: 5_000, bytes: 2 << 30))
        }
    }

    @Test("A revision that is still to come is refused before anything is written")
    func ahead() {
        let cluster = VirtualCluster(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(3))
        let last = cluster.members.map { $0.replica!.replica.view.lastIndex }
        for number in 1...3 {
            #expect(cluster.answer(to: cluster.ask(number, .compact(to: 100)), at: number)?.failure?.code == .outOfRange)
        }
        #expect(cluster.members.map { $0.replica!.replica.view.lastIndex } == last)
    }

    @Test("As long as one member knows no past, nobody compacts it")
    func olderMember() {
        let cluster = VirtualCluster(3)
        cluster[3].limits.featureLevel = .boundedAnswers
        cluster.restart(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(3))
        for request in [Request.Body.compact(to: 0), .setHistory(HistoryChange(bytes: 0))] {
            #expect(cluster.answer(to: cluster.ask(1, request), at: 1)?.failure == .needsUpgrade)
        }
    }
}
