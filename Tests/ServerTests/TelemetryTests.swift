import Base
import Consensus
import EventLoop
import Keyspace
@testable import Server
import Testing

@OnLoop @Suite struct TelemetryTests {
    @Test("Clients' reads and writes are counted once, and the member's own are not")
    func counts() async throws {
        let rig = try await Rig()
        rig.set("a")
        rig.store.presentRevision(rig.call()) { _ in }
        rig.store.gate.catchUp.wait { _ in }
        rig.settle()
        #expect(rig.store.requests.counts == (reads: 1, writes: 1))
    }

    @Test("The dashboard's feed counts what it skips, and ends with the member", arguments: [false, true])
    func feed(isFrequent: Bool) async throws {
        let rig = try await Rig()
        let tap = EventTap(rig.store.loop)
        var handfuls: [[Notice]?] = []
        _ = tap.join { handfuls.append($0) }
        let limit = isFrequent ? 40 : EventTap.rarePerInterval
        for _ in 0..<limit + 7 { tap.note(isFrequent ? .committed(through: 1) : .diskFull) }
        try await rig.run { !handfuls.isEmpty }
        tap.close()
        guard case .skipped(7) = handfuls[0]?.last?.what else { return _ = Issue.record("the skipped events were not counted") }
        #expect(handfuls[0]?.count == limit + 1)
        #expect(handfuls.last! == nil && !tap.isWatched)
    }
}
