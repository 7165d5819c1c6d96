import Admission
import Base
import Testing

@testable import GRPC

@Suite("Clients that ask for much at once")
struct FairnessTests {
    @Test("Resets of streams that were never begun are left out, wherever the bytes are cut", arguments: 1...24)
    func strayResets(piece: Int) {
        var resets = FrameScanner()
        let begun = RawFrame.start + RawFrame.call(3, "/t.T/Echo") + RawFrame.message(3, Array("hello".utf8))
        let sent = begun + RawFrame.reset(5) + RawFrame.ping + RawFrame.reset(3) + RawFrame.reset(7) + RawFrame.reset(9)
        var passed: [UInt8] = []
        for from in stride(from: 0, to: sent.count, by: piece) {
            Array(sent[from..<min(from + piece, sent.count)]).withUnsafeBytes { bytes in
                resets.pass(bytes) { passed += Array($0) }
            }
        }
        #expect(passed == begun + RawFrame.ping + RawFrame.reset(3))
    }

    @Test("A client that resets a call which it never began keeps its others")
    func strayReset() {
        let server = RawServer()
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Echo"))
        server.session.depart()
        #expect(!server.feed(RawFrame.reset(3)).contains { $0.isGoAway && $0.errorCode != 0 })
        let answer = server.feed(RawFrame.message(1, Array("hello".utf8)))
        #expect(answer.contains { $0.type == 0 && $0.payload.suffix(5) == Array("hello".utf8) })
    }

    @Test("Trailers without end close the connection")
    func trailers() {
        let server = RawServer()
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Chat"))
        let field = RawFrame.field("x", String(repeating: "y", count: 8_000))
        server.feed(RawFrame.frame(1, flags: 1, stream: 1, field))
        for _ in 0..<40 where server.session.failure == nil { server.feed(RawFrame.frame(9, stream: 1, field)) }
        #expect(server.session.failure != nil)
    }

    @Test("Who asks for more than it reads gets it piece by piece, and all of it in the end")
    func room() {
        let server = RawServer()
        let size = 1 << 20
        func answer(_ call: ServerCall) {
            if call.hasRoom { call.reply(Bytes([UInt8](repeating: 7, count: size))) } else { call.whenRoom { answer(call) } }
        }
        server.core.register(ServerMethod(path: "/t.T/Large", handler: .message { call, _ in answer(call) }))
        let streams = (0..<40).map { UInt32(2 * $0 + 1) }
        server.feed(RawFrame.start)
        for stream in streams { server.feed(RawFrame.call(stream, "/t.T/Large") + RawFrame.message(stream, [])) }
        #expect(server.session.outboundBytes < 6 << 20)
        var received = 0
        server.feed(RawFrame.windowUpdate(0, 1 << 30))
        for stream in streams {
            let frames = server.feed(RawFrame.windowUpdate(stream, 1 << 30))
            #expect(server.session.outboundBytes < 6 << 20)
            received += frames.filter { $0.type == 0 }.reduce(0) { $0 + $1.payload.count }
        }
        received += server.output().filter { $0.type == 0 }.reduce(0) { $0 + $1.payload.count }
        #expect(server.core.openCalls == 0, "\(server.core.openCalls) calls were never answered")
        #expect(received >= 39 * size)
    }

    @Test("With too many calls in all, a connection with few may still open more")
    func fairShare() {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.calls: 130])
        let server = RawServer(options)
        server.feed(RawFrame.start)
        var refused = 0
        for number in 0..<140 {
            let frames = server.feed(RawFrame.call(UInt32(2 * number + 1), "/t.T/Chat"))
            refused += frames.count { $0.isReset && $0.errorCode == 7 }
        }
        #expect(refused == 10)
        let other = server.connect(from: "other")
        (RawFrame.start + RawFrame.call(1, "/t.T/Chat")).withUnsafeBytes { _ = other.receive($0) }
        #expect(other.openCalls == 1)
        other.end()
    }
}
