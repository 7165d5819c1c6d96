import Base
import Testing

@testable import EventLoop

@Suite("Handshakes that wait for their turn")
struct HandshakeTests {
    /// A handshake without an end.
    private final class EndlessFilter: ByteFilter {
        var toWire: ((RawSpan) -> Void)?
        let hasEnded = false
        let mayBeHandshake = true
        private let work: (RawSpan) -> Void

        init(_ work: @escaping (RawSpan) -> Void) { self.work = work }

        func isHandshake(_ wire: RawSpan) -> Bool { true }
        func begin() {}
        func send(_ plain: RawSpan) {}
        func endWriting() {}
        func leaveLoop() {}
        func join(_ loop: Loop) -> FilterFailure? { nil }
        func receive(_ wire: RawSpan, whileWanted isWanted: () -> Bool, _ take: (RawSpan) -> Void) {
            if wire.byteCount > 0 { work(wire) }
        }
    }

    @Test("A long handshake waits as a short one does, and all of it arrives")
    func long() async throws {
        let (connections, size) = (10, 30_000)
        try await withTestLoop { test in
            let mostPerTurn: Int = try await test.until { loop, done in
                var (pieces, most, finished) = (0, 0, 0)
                loop.onTurnEnd { pieces = 0 }
                let port = try serve(loop) { connection in
                    var position = 0
                    let filter = EndlessFilter { wire in
                        let isRight = matchesPattern(wire, at: position)
                        #expect(isRight)
                        spin(TimeSlice.mostPerLane)
                        (position, pieces) = (position + wire.byteCount, pieces + 1)
                        most = max(most, pieces)
                        if position == size { finished += 1 }
                        if finished == connections { done(most) }
                    }
                    connection.use(filter)
                    connection.onRead = { _ in }
                    connection.resumeReading()
                }
                for _ in 0..<connections { dial(loop, port) { $0.write(pattern(from: 0, count: size)) } }
            }
            #expect(mostPerTurn == 1)
        }
    }
}
