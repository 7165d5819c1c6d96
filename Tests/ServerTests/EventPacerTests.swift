import Admission
import Base
import EventLoop
@testable import Server
import Testing

@OnLoop @Suite struct EventPacerTests {
    private static let event = 100_000

    /// Sends events until the pacer refuses one. Returns the calls that got theirs.
    private func fill(_ rig: Rig) -> [Call] {
        var sent: [Call] = []
        while sent.count < 100, case let call = rig.call(), rig.store.watches.pacer.admits(Self.event, on: call) {
            call.fake.unreadBytes = (Self.event, Self.event)
            rig.store.ledger.add(.outbound, Self.event)
            sent.append(call)
        }
        return sent
    }

    @Test("Large events fill half of the buffer, and the rest follow as slow readers make room. Small events never wait")
    func slowReaders() async throws {
        let rig = try await Rig(limits: [.outbound: 40 * Self.event])
        let (pacer, sent) = (rig.store.watches.pacer, fill(rig))
        var woken = 0
        for _ in 0..<5 { pacer.wait(for: rig.call()) { woken += 1 } }
        #expect(sent.count == 21 && pacer.admits(1_000, on: rig.call()))
        for call in sent { call.fake.unreadBytes.unsent -= 15_000 }
        pacer.review(at: Loop.now + .seconds(1))
        #expect(woken == 0)
        for call in sent.suffix(2) { call.fake.unreadBytes = (0, 0) }
        pacer.review(at: Loop.now + .seconds(2))
        #expect(woken == 2 && fill(rig).count == 2)
    }

    @Test("Readers that have stopped do not hold up the others")
    func stalledReaders() async throws {
        let rig = try await Rig(limits: [.outbound: 40 * Self.event])
        _ = fill(rig)
        var isWoken = false
        rig.store.watches.pacer.wait(for: rig.call()) { isWoken = true }
        rig.store.watches.pacer.review(at: Loop.now + .seconds(1))
        #expect(isWoken && fill(rig).count == 10)
    }
}
