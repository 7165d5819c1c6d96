import Admission
import Base
import EventLoop
@testable import Server
import Testing

@OnLoop @Suite struct ResponsePacerTests {
    private static let event = 100_000

    /// Sends events until the pacer refuses one. Returns the calls that got theirs.
    private func fill(_ rig: Rig) -> [Call] {
        var sent: [Call] = []
        while sent.count < 100, case let call = rig.call(), rig.store.pacer.admits(Self.event, on: call) {
            call.fake.unreadBytes = (Self.event, Self.event)
            rig.store.ledger.add(.outbound, Self.event)
            sent.append(call)
        }
        return sent
    }

    @Test("Large events fill half of the buffer, and the rest follow as slow readers make room. Small events never wait")
    func slowReaders() async throws {
        let rig = try await Rig(limits: [.outbound: 40 * Self.event])
        let (pacer, sent) = (rig.store.pacer, fill(rig))
        var woken = 0
        for _ in 0..<5 { pacer.wait(for: rig.call()) { woken += 1 } }
        #expect(sent.count == 20 && pacer.admits(1_000, on: rig.call()))
        for call in sent { call.fake.unreadBytes.unsent -= 15_000 }
        pacer.review(at: Loop.now + .seconds(1))
        #expect(woken == 0)
        for call in sent.suffix(2) { call.fake.unreadBytes = (0, 0) }
        pacer.review(at: Loop.now + .seconds(2))
        #expect(woken == 2 && fill(rig).count == 2)
    }

    @Test("Large responses wait in turn, and keep their room until they are made. Small ones never wait")
    func responses() async throws {
        let rig = try await Rig(limits: [.outbound: 40 * Self.event])
        let pacer = rig.store.pacer
        var reservations: [ResponsePacer.Reservation] = []
        let calls = (0..<6).map { _ in rig.call() }
        for call in calls { pacer.reserve(6 * Self.event, for: call) { reservations.append($0) } }
        #expect(reservations.count == 2)
        #expect(!pacer.admitsResponse(Self.event, on: rig.call(), holding: nil))
        #expect(pacer.admitsResponse(60_000, on: rig.call(), holding: nil))
        pacer.review(at: Loop.now + .seconds(1))
        #expect(reservations.count == 2)
        calls[2].fake.cancel()
        reservations = []
        pacer.review(at: Loop.now + .seconds(2))
        #expect(reservations.count == 2)
        reservations = []
        pacer.review(at: Loop.now + .seconds(3))
        #expect(reservations.count == 1)
    }

    @Test("Readers that have stopped do not hold up the others")
    func stalledReaders() async throws {
        let rig = try await Rig(limits: [.outbound: 40 * Self.event])
        _ = fill(rig)
        var isWoken = false
        rig.store.pacer.wait(for: rig.call()) { isWoken = true }
        rig.store.pacer.review(at: Loop.now + .seconds(1))
        #expect(isWoken && fill(rig).count == 10)
    }
}
