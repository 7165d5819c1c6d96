import Base
import Consensus
import DequeModule
import EventLoop
import Health
import Node
import Testing
import Wire

@testable import Server

@Suite("What a member remembers")
struct RecentTests {
    @Test(
        "An election names its cause, however many attempts it took",
        arguments: [
            (Event.electionTimedOut, "n1 was silent for an election timeout"), (.leaderHungUp(1), "n1 closed its connection"),
            (.campaign(term: 2, transfer: true), "n1 handed over"),
        ])
    func causes(trigger: Event, cause: String) {
        var journal = EventJournal()
        let attempts = (0..<1_000).flatMap { _ in [trigger, .preCampaign(term: 2), .becameFollower(term: 1, leader: nil)] }
        for event in [.becameFollower(term: 1, leader: 1)] + attempts + [.becameLeader(term: 2)] {
            journal.note(event) { "n\($0.rawValue)" }
        }
        #expect(journal.events.count <= 3)
        #expect(journal.events.last?.text == "becomes leader in term 2, because \(cause)")
    }

    @Test("Events are bounded in number and size, and constant refusals do not displace the others")
    func bounds() {
        var journal = EventJournal()
        for second in 1...UInt64(3_600) { journal.note(refusals: second, at: .zero + .seconds(second)) }
        #expect(journal.events.count == 6)
        for number in 1...600 { journal.add(.disk, "\(number) " + String(repeating: "x", count: 1_000)) }
        #expect(journal.events.count == 500 && journal.events[0].text.hasPrefix("101 "))
        #expect(journal.events.allSatisfy { $0.text.count == EventJournal.maxTextBytes })
    }

    @Test("Samples hold the growth in each period of the last hour")
    func samples() {
        var history = LoadHistory(at: .zero, wallMs: 300)
        var totals = LoadHistory.Totals(time: .zero)
        for second in 1...UInt64(7_200) {
            totals.time = .zero + .seconds(second)
            totals.results.writes += 3
            totals.results.failures += 1
            totals.syncs.note(.microseconds(150))
            if history.isDue(wallMs: second * 1_000 + 300) { history.add(totals, wallMs: second * 1_000 + 300) }
        }
        #expect(history.samples.count == 720)
        #expect(
            history.samples[0]
                == .init(
                    timeMs: 3_605_000, durationMs: 5_000, results: .init(writes: 15, failures: 5), requests: [], commits: [], syncs: [0, 5])
        )
    }

    @Test("A sample holds the worst verdict of its own period")
    func verdicts() {
        var history = LoadHistory(at: .zero, wallMs: 0)
        for (period, levels) in [[ClusterHealth.Level.healthy, .down, .degraded], [], [.healthy]].enumerated() {
            for level in levels { history.note(ClusterHealth(level, title: "", reason: "", advice: "")) }
            history.add(LoadHistory.Totals(time: .zero), wallMs: UInt64(period + 1) * LoadHistory.periodMs)
        }
        #expect(history.samples.map(\.verdict?.level) == [.down, nil, .healthy])
    }

    @Test("Connections that come and go do not displace the start of an outage")
    func flapping() {
        var journal = EventJournal()
        journal.add(.health, "finds the cluster down")
        for _ in 1...600 {
            for note in [PeerNote.connected(2), .disconnected(2)] { journal.note(note) { _ in "n2" } }
        }
        #expect(journal.events.count == 500 && journal.events[0].text == "finds the cluster down")
    }
}
