import Admission
import Base
import Testing

@Suite("Pacing of large requests")
struct UploadsTests {
    private let ledger = Ledger(limits: [.uploads: 200, .inbound: 900])
    private let uploads: Uploads<Character>

    init() { uploads = Uploads(ledger: ledger) }

    private func begin(_ names: String, bytes: Int = 100, connection: UInt64 = 1) -> [Uploads<Character>.Ticket] {
        names.map { uploads.begin($0, bytes: bytes, for: Flow(tenant: 1, connection: connection), at: .zero) }
    }

    private func advance(seconds: UInt64) -> String { String(uploads.advance(to: .zero + .seconds(seconds)).map(\.request)) }

    @Test("Connections take turns as requests are answered or their grants lapse")
    func turns() {
        let tickets = begin("abcde") + begin("x", connection: 2)
        #expect(advance(seconds: 0) == "")
        for index in [0, 2] { uploads.end(tickets[index]) }
        #expect(advance(seconds: 0) == "d")
        #expect(advance(seconds: 1) == "xe")
        tickets.forEach(uploads.end)
        #expect(advance(seconds: 1) == "" && uploads.isIdle && ledger.used(.uploads) == 0)
    }

    @Test("A slow commit lets no more requests in")
    func slowCommit() {
        for ticket in begin("abc")[..<2] { #expect(uploads.receive(100, of: ticket)) }
        #expect(advance(seconds: 4) == "")
    }

    @Test("A request above the limit is received alone")
    func oversized() { #expect(begin("ab", bytes: 500).map(\.state) == [.granted, .waiting]) }

    @Test("After five seconds a request is refused, unless it waited for bytes that never came", arguments: [5, 100])
    func overdue(sent: Int) {
        let tickets = begin("abc")
        for ticket in tickets[..<2] { #expect(uploads.receive(sent, of: ticket)) }
        #expect(advance(seconds: 5) == "c")
        #expect(tickets[2].state == (sent == 100 ? .refused : .unpaced))
    }

    @Test("Waiting requests are refused before the inbound buffer is full")
    func crowded() {
        let tickets = begin("abc")
        ledger.add(.inbound, 601)
        #expect(tickets.map { uploads.receive(10, of: $0) } == [true, true, false])
        #expect([100, 200].map(uploads.admitsFromPeer) == [true, false])
    }
}
