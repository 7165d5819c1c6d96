import Base
import Testing

@testable import Admission

@Suite("The connection table")
final class ConnectionTableTests {
    private struct Eviction: Equatable {
        var name: String
        var isUrgent: Bool
    }

    private final class Client: Occupant {
        var activity = Seat.Activity.idle
        var onEvict: (Bool) -> Void = { _ in }
        func evict(because reason: String, isUrgent: Bool) { onEvict(isUrgent) }
    }

    private let table = ConnectionTable(ledger: Ledger(limits: [.connections: 5, .outbound: 320_000]))
    private var now = Instant.zero
    private var evictions: [Eviction] = []
    private var evicted: [String] { evictions.map(\.name) }
    private var admitted: [Seat] = []

    deinit { for seat in admitted { seat.leave() } }

    @discardableResult
    private func connect(_ name: String, _ activity: Seat.Activity = .idle, host: UInt64 = 1) -> Seat {
        now = now + .milliseconds(1)
        let (seat, client) = (table.admit(Flow(tenant: host, connection: now.nanoseconds), at: now), Client())
        client.activity = activity
        client.onEvict = { [unowned self] in evictions.append(Eviction(name: name, isUrgent: $0)) }
        seat.occupant = client
        admitted.append(seat)
        return seat
    }

    @Test("evicts from the host with most idle connections: the longest silent first, listeners last")
    func order() {
        connect("other host", host: 2)
        connect("listener", .listening)
        let chatty = connect("chatty")
        connect("old")
        connect("young")
        chatty.heardAt = now + .milliseconds(1)
        for _ in 0..<5 { #expect(connect("new", .busy).servesClients(at: now)) }
        #expect(evicted == ["old", "young", "chatty", "listener", "other host"])
    }

    @Test("never evicts a watcher, a lock waiter, a peer or a busy connection for a newcomer")
    func protected() {
        connect("idle")
        let seats = ["watcher", "waiter", "peer"].map { connect($0) }
        let busy = connect("busy", .busy)
        // This search finds the three while they are still idle.
        connect("second busy", .busy)
        #expect(table.ledger.take(.watchers, for: seats[0].flow) && table.ledger.take(.lockWaiters, for: seats[1].flow))
        #expect(seats[2].claim(asPeer: 7))
        let late = connect("late")
        #expect(!late.servesClients(at: now))
        busy.leave()
        #expect(late.servesClients(at: now))
        #expect(evicted == ["idle"])
    }

    @Test("lets peers and probes in when it is full, and bounds the descriptors of a flood")
    func spares() {
        for _ in 0..<5 { connect("busy", .busy) }
        #expect(connect("peer").claim(asPeer: 7))
        connect("probe", host: 2)
        for _ in 0..<100 { connect("flood") }
        #expect(evicted == Array(repeating: "flood", count: 101 - ConnectionTable.spareSeats))
        #expect(evictions.count { !$0.isUrgent } == ConnectionTable.mostLeaving)
    }

    @Test("gives the store's growth the memory of idle connections first, and of watchers last")
    func memory() {
        // A table whose guaranteed number is one.
        table.ledger.resize(memory: 8 * table.ledger.bytesPerConnection)
        let seats = [connect("watcher"), connect("peer"), connect("listener", .listening), connect("idle"), connect("busy", .busy)]
        #expect(table.ledger.take(.watchers, for: seats[0].flow) && seats[1].claim(asPeer: 7))
        table.fit(into: MemoryUse(budget: 8 << 30, measured: 8 << 30, reclaimable: 4 << 30), at: now)
        #expect(evicted == [], "history gives way first")
        table.fit(into: MemoryUse(budget: 8 << 30, measured: 8 << 30), at: now + .seconds(10))
        #expect(evicted == ["idle", "listener", "watcher"])
    }

    @Test("spares a new connection, which may be a probe, when the store grows")
    func probe() {
        table.ledger.resize(memory: 8 * table.ledger.bytesPerConnection)
        #expect(table.ledger.take(.watchers, for: connect("watcher").flow))
        connect("idle")
        now = now + .seconds(10)
        connect("probe")
        table.fit(into: MemoryUse(budget: 8 << 30, measured: 8 << 30), at: now)
        #expect(evicted == ["idle", "watcher"])
    }

    @Test("gives each peer a few seats, and frees a seat that is left")
    func peers() {
        let seats = (0..<5).map { _ in connect("peer") }
        #expect(seats.map { $0.claim(asPeer: 7) } == [true, true, true, true, false])
        seats[0].leave()
        #expect(seats[4].claim(asPeer: 7))
    }

    @Test("frees bytes from strangers first, then slow readers; quiet watchers and peers go last")
    func bytes() {
        let seats = ["peer", "watcher", "ordinary", "slow", "stranger"].map { connect($0) }
        #expect(seats[0].claim(asPeer: 7) && table.ledger.take(.watchers, for: seats[1].flow))
        seats[4].isStranger = true
        seats[3].hold(outbound: 20_000, at: now)
        now = now + .seconds(2)
        for (index, bytes) in [(4, 100), (1, 100), (2, 50_000), (0, 265_000)] { seats[index].hold(outbound: bytes, at: now) }
        #expect(evicted == ["stranger", "slow"])
        seats[0].hold(outbound: 60_000, at: now)
        #expect(evicted == ["stranger", "slow", "ordinary", "watcher", "peer"])
        for seat in seats + seats {
            seat.leave()
            seat.hold(outbound: -100, at: now)
        }
        #expect(table.count == 0 && Ledger.Account.allCases.filter { table.ledger.used($0) != 0 } == [.pinnedConnections, .watchers])
    }

    @Test("closes a connection that has stopped reading before a larger one that reads slowly")
    func stalled() {
        let seats = ["reading", "stopped", "new"].map { connect($0) }
        seats[0].hold(outbound: 200_000, at: now)
        seats[1].hold(outbound: 100_000, at: now)
        now = now + .seconds(2)
        seats[0].readAt = now
        seats[2].hold(outbound: 50_000, at: now)
        #expect(evicted == ["stopped"])
    }

    @Test("lets bytes exceed their limit by a 32nd and no more")
    func slack() {
        let seat = connect("reader")
        while evicted.isEmpty, seat.outboundBytes < 400_000 {
            seat.hold(outbound: 200, at: now)
            seat.hold(outbound: -100, at: now)
        }
        #expect((329_000...330_000).contains(seat.outboundBytes))
    }
}
