import Admission
import Base
import Testing

@Suite("The scheduler")
struct SchedulerTests {
    private var scheduler = Scheduler { _ in Lane.Limits(capacity: 10, mostWaiting: 40, mostWaitingBytes: 1 << 20) }
    private var lastID: UInt64 = 0

    @discardableResult
    private mutating func enqueue(
        tenant: UInt64 = 1, connection: UInt64 = 1, session: UInt64? = nil, bytes: Int = 0, isForwarded: Bool = false
    )
        -> Scheduler.Place?
    {
        lastID += 1
        let ticket = Scheduler.Ticket(
            RequestID(lastID), flow: Flow(tenant: tenant, connection: connection), session: session.map { .init($0, of: .anonymous) },
            bytes: bytes, isForwarded: isForwarded, since: .zero)
        return scheduler.enqueue(ticket, in: .requests)
    }

    private mutating func startAll(cost: Int) -> [UInt64] {
        var started: [UInt64] = []
        while let ticket = scheduler.next(in: .requests, now: .zero + .seconds(1)) {
            scheduler.take(cost, in: .requests, for: ticket.flow)
            started.append(ticket.id.rawValue)
        }
        return started
    }

    @Test("requests start while capacity is left, nobody overtakes those that wait, and other lanes keep their room")
    mutating func capacity() {
        for _ in 0..<4 { enqueue() }
        #expect(scheduler.room(in: .requests) == 0 && scheduler.room(in: .liveness) == 10)
        #expect(startAll(cost: 6) == [1, 2])
        #expect(!scheduler.hasNext)
        scheduler.release(6, in: .requests)
        #expect(scheduler.hasNext)
        #expect(startAll(cost: 1_000) == [3])
        let counts = scheduler.statistics[.normal]
        #expect(counts.depth == 1 && counts.delayed == 3 && counts.waited == .seconds(3))
    }

    @Test("a full queue has a reserve for other connections, more for other tenants, and separate room for forwarded writes")
    mutating func reserve() {
        let range: Range<UInt64> = 2..<202
        let taken = [
            range.count { _ in enqueue() != nil }, range.count { enqueue(connection: $0) != nil },
            range.count { enqueue(tenant: $0) != nil },
            range.count { _ in enqueue(tenant: 999, isForwarded: true) != nil },
        ]
        #expect(taken == [40, 10, 10, 160] && scheduler.statistics[.normal].refusals == 580)
    }

    @Test("large requests cannot use up the reserve, and a cancelled one gives its bytes back once")
    mutating func bytes() throws {
        let places = (1...10).compactMap { enqueue(tenant: $0, bytes: 256 << 10) }
        try #require(places.count == 4)
        #expect(enqueue(bytes: 100) != nil)
        let removed = [scheduler.remove(at: places[0], now: .zero), scheduler.remove(at: places[0], now: .zero)]
        #expect(removed == [true, false])
        #expect(enqueue(bytes: 256 << 10) != nil)
    }

    @Test("a session's writes wait in one flow")
    mutating func sessions() {
        for (connection, session) in [(1, nil), (1, 7), (2, 7), (2, nil)] as [(UInt64, UInt64?)] {
            enqueue(connection: connection, session: session)
        }
        #expect(scheduler.holds(.init(7, of: .anonymous), in: .requests) && !scheduler.holds(.init(7, of: .member), in: .requests))
        #expect(startAll(cost: 1) == [1, 4, 2, 3])
        #expect(!scheduler.holds(.init(7, of: .anonymous), in: .requests))
    }
}
