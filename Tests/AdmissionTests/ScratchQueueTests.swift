import Base
import Testing

@testable import Admission

@Suite("Scratch memory")
final class ScratchQueueTests {
    private let ledger = Ledger()
    private lazy var queue = ScratchQueue(ledger: ledger)
    private var resumed = ""

    /// 6,300 bytes of this budget may be used.
    private func measure(free: Int, reclaimable: Int = 0) {
        queue.measure = { _ in MemoryUse(budget: 6_400, measured: 6_300 - free, reclaimable: reclaimable) }
    }

    /// A call that is refused shows in upper case.
    private func reserve(_ names: String, connection: UInt64 = 1) -> [ScratchQueue.Ticket] {
        names.map { name in
            queue.reserve(100, for: Flow(tenant: 1, connection: connection), at: .zero) { [unowned self] isGranted in
                resumed += isGranted ? String(name) : name.uppercased()
            }
        }
    }

    private func review(seconds: UInt64 = 0) -> String {
        queue.review(at: .zero + .seconds(seconds))
        return exchange(&resumed, with: "")
    }

    @Test("Reservations that fit are granted together, and clients take turns for the rest")
    func turns() {
        measure(free: 250)
        let tickets = reserve("abcde") + reserve("x", connection: 2)
        #expect(tickets.map(\.isGranted) == [true, true, false, false, false, false] && review() == "")
        tickets[..<2].forEach(queue.end)
        #expect(resumed == "", "a waiter must not run inside the call that released the memory")
        #expect(review() == "cx" && queue.demand == 0)
        tickets.forEach(queue.end)
        #expect(review() == "" && ledger.used(.scratch) == 0)
    }

    @Test("A member without free memory still serves one call at a time")
    func full() {
        measure(free: 0)
        for ticket in reserve(String(repeating: "a", count: 400)) {
            #expect(ticket.isGranted && ledger.used(.scratch) == 100)
            queue.end(ticket)
            _ = review()
        }
    }

    @Test("A reservation waits a second at most for the replica to free memory", arguments: [false, true])
    func shrinking(succeeds: Bool) {
        measure(free: 50, reclaimable: 1_000)
        _ = reserve("a")
        #expect(review() == "" && queue.demand == 100)
        if succeeds { measure(free: 100, reclaimable: 950) }
        #expect(review(seconds: succeeds ? 0 : 1) == "a" && queue.demand == 0)
    }

    @Test("Long bodies leave the memory that decoding one of them takes", arguments: [(100, true), (230, false)])
    func bodies(measured: Int, fitsSecond: Bool) {
        let ledger = Ledger(memory: 256 << 20)
        ledger.fit(into: MemoryUse(budget: 256 << 20, measured: measured << 20))
        #expect(ledger.hasMemory(toReceive: 10 << 20, holding: 10 << 20))
        ledger.add(.inbound, 5 << 20)
        #expect(ledger.hasMemory(toReceive: 100_000, holding: 100_000))
        #expect(ledger.hasMemory(toReceive: 5 << 20, holding: 5 << 20) == fitsSecond)
    }

    @Test("A call that never ends delays others for five seconds, and no call waits more than ten")
    func deadlines() {
        measure(free: 100)
        _ = reserve("abcd")
        #expect([4, 5, 9, 10].map(review) == ["", "b", "", "cD"])
        #expect(ledger.refusals(.scratch) == 1)
    }
}
