import Admission
import Base
import Testing

@Suite("Waiting for ledger space")
final class LedgerQueueTests {
    private let ledger = Ledger(limits: [.uploads: 200, .inbound: 900])
    private lazy var queue = LedgerQueue(for: .uploads, in: ledger) { [unowned self] _ in scheduledWakes += 1 }
    private var scheduledWakes = 0
    private var resumed = ""

    private func reserve(_ names: String, bytes: Int = 100, connection: UInt64 = 1) -> [LedgerQueue.Ticket] {
        names.map { name in
            queue.reserve(bytes, for: Flow(tenant: 1, connection: connection), at: .zero) { [unowned self] in resumed.append(name) }
        }
    }

    private func wait(_ names: String, connection: UInt64 = 1) -> [LedgerQueue.Ticket] {
        names.map { name in queue.wait(for: Flow(tenant: 1, connection: connection)) { [unowned self] in resumed.append(name) } }
    }

    /// One turn of a loop, which wakes the queue only if it asked for that. Returns the calls that resumed.
    private func turn(seconds: UInt64 = 0) -> String {
        queue.expire(at: .zero + .seconds(seconds))
        #expect(scheduledWakes <= 1)
        if exchange(&scheduledWakes, with: 0) > 0 { queue.wake(at: .zero + .seconds(seconds)) }
        return exchange(&resumed, with: "")
    }

    @Test("Connections take turns as requests are answered or their grants lapse")
    func turns() {
        let tickets = reserve("abcde") + reserve("x", connection: 2)
        #expect(scheduledWakes == 0 && turn() == "")
        for index in [0, 2] { queue.end(tickets[index]) }
        #expect(resumed == "", "a waiter must not run inside the call that released the space")
        #expect(turn() == "d")
        #expect(turn(seconds: 1) == "xe")
        tickets.forEach(queue.end)
        #expect(scheduledWakes == 0 && turn(seconds: 9) == "" && ledger.used(.uploads) == 0)
    }

    @Test("A slow commit lets no more requests in for five seconds")
    func slowCommit() {
        for ticket in reserve("abc")[..<2] { #expect(queue.receive(100, of: ticket)) }
        #expect(turn(seconds: 4) == "" && ledger.used(.uploads) == 200)
        #expect(turn(seconds: 5) == "c" && ledger.used(.uploads) == 0)
    }

    @Test("A request above the limit is received alone")
    func oversized() { #expect(reserve("ab", bytes: 500).map(\.state) == [.granted, .waiting]) }

    @Test("A small request waits behind a large one, and resumes when that is cancelled")
    func cancelledHead() {
        let tickets = reserve("a") + reserve("b", bytes: 200) + reserve("c")
        #expect(turn() == "")
        queue.end(tickets[1])
        #expect(turn() == "c")
    }

    @Test("After five seconds a request is refused, unless it waited for bytes that never came", arguments: [5, 100])
    func overdue(sent: Int) {
        let tickets = reserve("abc")
        for ticket in tickets[..<2] { #expect(queue.receive(sent, of: ticket)) }
        #expect(turn(seconds: 5) == "c")
        #expect(tickets[2].state == (sent == 100 ? .refused : .unpaced))
    }

    @Test("Waiting requests are refused before the inbound buffer is full")
    func crowded() {
        let tickets = reserve("abc")
        ledger.add(.inbound, 601)
        #expect(tickets.map { queue.receive(10, of: $0) } == [true, true, false])
        #expect([100, 200].map(ledger.admitsPeerUpload) == [true, false])
    }

    @Test("Responses wait without a deadline, and only a release below the limit wakes them")
    func responses() {
        queue.add(300)
        let tickets = wait("abc") + wait("x", connection: 2)
        queue.end(tickets[1])
        queue.add(-100)
        #expect(!queue.hasRoom() && scheduledWakes == 0 && turn(seconds: 60) == "")
        queue.add(-1)
        #expect(turn(seconds: 60) == "axc" && ledger.used(.uploads) == 199)
    }

    @Test("A response that takes the space keeps the next one waiting")
    func refilled() {
        _ = queue.wait(for: Flow(tenant: 1, connection: 1)) { self.queue.add(200) }
        _ = wait("b")
        #expect(turn() == "" && scheduledWakes == 0)
        queue.add(-200)
        #expect(turn() == "b")
    }

    @Test("Responses that take no space resume 32 to a turn")
    func batches() {
        _ = wait(String(repeating: "a", count: 70))
        #expect((0..<4).map { _ in turn().count } == [32, 32, 6, 0])
    }
}
