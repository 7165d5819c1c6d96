import Admission
import Base
import Testing

@testable import EventLoop

@Suite("A turn's time slice")
struct TimeSliceTests {
    /// A slice on a clock that only its work advances.
    private final class Bench {
        let slice = TimeSlice()
        var now = Instant(nanoseconds: 1_000_000_000)
        var done = ""

        func add(_ names: String, to lane: TimeSlice.Lane, host: UInt64 = 1, each milliseconds: UInt64 = 1) {
            for name in names {
                slice.add(to: lane, for: Flow(tenant: host, connection: 0)) { [unowned self] in
                    done.append(name)
                    now = now + .milliseconds(milliseconds)
                }
            }
        }

        func turn() -> String {
            done = ""
            slice.run { now }
            return done
        }
    }

    @Test("gives a lane two milliseconds, in which hosts take turns")
    func hosts() {
        let bench = Bench()
        bench.add("abcd", to: .read)
        bench.add("x", to: .read, host: 2)
        #expect([bench.turn(), bench.turn(), bench.turn()] == ["ax", "bc", "d"])
    }

    @Test("is shared by the lanes that have work, and one overrun starves no other lane")
    func lanes() {
        let bench = Bench()
        bench.add("ab", to: .greeting, each: 50)
        bench.add("cd", to: .read)
        bench.add("ef", to: .input)
        bench.add("ghij", to: .work)
        #expect([bench.turn(), bench.turn(), bench.turn()] == ["aceg", "bdfh", "ij"])
    }

    @Test("lets sockets be read at once until their time is up, and none overtake a waiting one")
    func inlineReads() {
        let bench = Bench()
        #expect([0, 1, 2].map { bench.slice.allowsRead(at: bench.now + .milliseconds($0)) } == [true, true, false])
        bench.add("a", to: .read)
        #expect(bench.turn() == "")
        #expect(!bench.slice.allowsRead(at: bench.now))
        #expect(bench.turn() == "a")
        #expect(bench.slice.allowsRead(at: bench.now))
    }

    @Test("rests long messages after an overrun, while other work goes on", arguments: [(UInt64(32), UInt64(30)), (5_000, 100)])
    func rests(work: UInt64, rest: UInt64) {
        let bench = Bench()
        bench.add("ab", to: .compressedMessage, each: work)
        #expect(bench.turn() == "a")
        bench.add("x", to: .work, each: rest - 1)
        #expect(bench.turn() == "x")
        #expect(!bench.slice.hasWork(at: bench.now))
        bench.now = bench.now + .milliseconds(1)
        #expect(bench.turn() == "b")
    }

    @Test("runs the handshakes of the newest host and connection first, and forgets closed ones")
    func handshakes() {
        let bench = Bench()
        for (number, host) in [1, 2, 1, 1, 3, 1, 2].enumerated() {
            let handle = bench.slice.addHandshake(for: Flow(tenant: UInt64(host), connection: UInt64(number))) { bench.done += "\(number)" }
            if number == 3 || number == 4 { bench.slice.removeHandshake(handle) }
        }
        #expect(bench.turn() == "65120")
        #expect(bench.slice.count == 0)
    }

    @Test("wakes an idle loop when a rest is over")
    func wakes() async throws {
        try await withTestLoop { test in
            let hasRested: Bool = try await test.until { loop, done in
                loop.slice.add(to: .longMessage, for: .member) { spin(.milliseconds(10)) }
                loop.slice.add(to: .longMessage, for: .member) { done(loop.slice.restsUntil > .zero && loop.now >= loop.slice.restsUntil) }
            }
            #expect(hasRested)
        }
    }

    @Test("splits a burst on many connections into several turns, be it of data or of their ends", arguments: [false, true])
    func burst(ofEnds: Bool) async throws {
        let (connections, size) = (12, 1_000)
        try await withTestLoop { test in
            let (perTurn, total): ([Int], Int) = try await test.until { loop, done in
                var accepted: [TCPConnection] = []
                var (reads, total) = (0, 0)
                var perTurn: [Int] = []
                loop.onTurnEnd {
                    if reads > 0 { perTurn.append(reads) }
                    reads = 0
                    if total == connections * size {
                        done((perTurn, total))
                        total += 1
                    }
                }
                let work = { (bytes: Int) in
                    spin(.milliseconds(1))
                    reads += 1
                    total += bytes
                }
                var steps = 0
                // Nobody reads until every connection is accepted and written to.
                let step = {
                    steps += 1
                    if steps == 2 * connections { for connection in accepted { connection.resumeReading() } }
                }
                let port = try serve(loop) { connection in
                    accepted.append(connection)
                    connection.onRead = { work($0.byteCount) }
                    if ofEnds { connection.onEnd = { work(size) } }
                    step()
                }
                for _ in 0..<connections {
                    dial(loop, port) {
                        if ofEnds { $0.close() } else { $0.write(pattern(from: 0, count: size)) }
                        step()
                    }
                }
            }
            #expect(total == connections * size)
            // Two are read at once, and two as new connections.
            #expect(perTurn.allSatisfy { $0 <= 4 })
        }
    }

    @Test("lets a new connection be read before a crowd of busy ones")
    func newConnection() async throws {
        let crowd = 24
        try await withTestLoop { test in
            let readsBefore: Int = try await test.until { loop, done in
                var (accepted, reads, readsAtArrival) = (0, 0, 0)
                var port: UInt16 = 0
                port = try serve(loop) { connection in
                    accepted += 1
                    connection.resumeReading()
                    guard accepted <= crowd else {
                        readsAtArrival = reads
                        connection.onRead = { _ in done(reads - readsAtArrival) }
                        return
                    }
                    connection.onRead = { _ in
                        spin(.milliseconds(1))
                        reads += 1
                        if reads == 3 * crowd { dial(loop, port) { $0.write(pattern(from: 0, count: 1)) } }
                    }
                }
                let much = pattern(from: 0, count: 16 * Loop.readBufferSize)
                for _ in 0..<crowd { dial(loop, port) { $0.write(much) } }
            }
            #expect(readsBefore < crowd / 2)
        }
    }
}
