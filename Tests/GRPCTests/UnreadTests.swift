import Admission
import Base
import Testing

@testable import GRPC

@Suite("Answers that a client has not read yet")
struct UnreadTests {
    @Test("An error comes behind the message that is half sent, and those that wait are dropped")
    func failsBehindMessage() {
        let server = RawServer()
        server.core.register(
            ServerMethod(
                path: "/t.T/Part",
                handler: .stream { call in
                    call.onMessage = { [unowned call] _ in
                        call.send(Bytes(repeating: 1, count: 100_000))
                        call.send(Bytes(repeating: 2, count: 100_000))
                    }
                    call.onHalfClose = { [unowned call] in call.fail(Status(.resourceExhausted, "enough")) }
                }))
        server.feed(RawFrame.start)
        var frames = server.feed(RawFrame.call(1, "/t.T/Part") + RawFrame.message(1, [1], isLast: false))
        frames += server.feed(RawFrame.data(1, [], isLast: true))
        frames += server.feed(RawFrame.windowUpdate(0, 1 << 20) + RawFrame.windowUpdate(1, 1 << 20))
        #expect(frames.filter { $0.type == 0 }.reduce(0) { $0 + $1.payload.count } == 100_005)
        #expect(frames.last?.type == 1)
    }

    @Test("Small answers that stay unread give way to a large new one")
    func squatters() {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.outbound: 500_000])
        let server = RawServer(options)
        server.core.register(
            ServerMethod(path: "/t.T/Swell", handler: .message { call, _ in call.reply(Bytes(repeating: 1, count: 99_000)) }))
        let squatters = (0..<30).map { server.connect(from: "squatter \($0)") }
        let unread = RawFrame.start + RawFrame.call(1, "/t.T/Echo") + RawFrame.message(1, [UInt8](repeating: 1, count: 16_000))
        for squatter in squatters { _ = unread.withUnsafeBytes { squatter.receive($0) } }
        _ = server.advance(.seconds(2))
        #expect(squatters.allSatisfy { $0.failure == nil })
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Swell") + RawFrame.message(1, []))
        #expect(server.session.failure == nil)
        #expect((1..<10).contains(squatters.count { $0.failure != nil }))
        for squatter in squatters { squatter.end() }
    }

    @Test("All clients together may leave so much unread; the one that leaves most pays")
    func unreadTogether() {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.outbound: 500_000])
        let server = RawServer(options)
        let other = server.connect(from: "small")
        _ = RawFrame.start.withUnsafeBytes { other.receive($0) }
        server.feed(RawFrame.start)
        var stream: UInt32 = 1
        while server.session.failure == nil, stream < 1000 {
            server.feed(RawFrame.call(stream, "/t.T/Echo") + RawFrame.message(stream, [UInt8](repeating: 1, count: 16_000)))
            stream += 2
        }
        // The window of the connection lets 65,535 bytes out, the rest stays.
        #expect(server.session.failure?.contains("bytes of responses are unread") == true)
        #expect(stream > 50 && stream < 100)
        #expect(other.failure == nil)
        other.end()
    }
}
