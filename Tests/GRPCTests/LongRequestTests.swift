import Admission
import Base
import Testing

@testable import GRPC

@Suite("Long requests wait for their turn")
final class LongRequestTests {
    private let server = RawServer()
    private var others: [ServerSession] = []
    /// The peer and the size of each message that the handler got.
    private var handled: [String] = []

    /// 1 MiB of zeros, as zlib compresses them.
    private static let deflated = Array(
        [
            [120, 218, 237, 193, 49, 1, 0, 0, 0, 194, 160, 245, 79, 109, 8, 95, 160], [UInt8](repeating: 0, count: 1016),
            [62, 3, 0, 240, 0, 1],
        ].joined())

    init() {
        server.startsLongRequests = false
        let handler = ServerMethod.Handler.message { [unowned self] call, message in
            handled.append("\(call.peerAddress) \(message.byteCount)")
            call.reply(Bytes())
        }
        server.core.register(ServerMethod(path: "/t.T/Note", handler: handler))
        server.feed(RawFrame.start)
    }

    deinit { for session in others { session.end() } }

    private func compressedCall(_ stream: UInt32, _ path: String = "/t.T/Note") -> [UInt8] {
        let count = Self.deflated.count
        return RawFrame.call(stream, path, [("grpc-encoding", "deflate")])
            + RawFrame.data(stream, [1, 0, 0, UInt8(count >> 8), UInt8(count & 255)] + Self.deflated, isLast: true)
    }

    private func connect(from peer: String, sending bytes: [UInt8]) {
        let session = server.connect(from: peer)
        others.append(session)
        (RawFrame.start + bytes).withUnsafeBytes { _ = session.receive($0) }
    }

    @Test("A short request passes a long one, whose connection is not read meanwhile")
    func shortFirst() {
        server.feed(compressedCall(1))
        connect(from: "a:1", sending: RawFrame.call(1, "/t.T/Note") + RawFrame.message(1, [7]))
        #expect(handled == ["a:1 1"])
        #expect(server.session.isOverworked)
        #expect(server.session.activeCalls == 0)
        server.startLongRequests()
        #expect(handled == ["a:1 1", "raw 1048576"])
        #expect(!server.session.isOverworked)
    }

    @Test("The requests of one connection keep their order")
    func order() {
        server.feed(compressedCall(1))
        server.feed(RawFrame.call(3, "/t.T/Note") + RawFrame.message(3, [7]))
        server.startLongRequests()
        #expect(handled == ["raw 1048576", "raw 1"])
    }

    @Test("Hosts take turns, and so do the connections of a host")
    func turns() {
        for peer in ["a:1", "a:2", "b:1"] { connect(from: peer, sending: compressedCall(1) + compressedCall(3)) }
        server.startLongRequests()
        #expect(handled.map { $0.prefix(3) } == ["a:1", "b:1", "a:2", "b:1", "a:1", "a:2"])
    }

    @Test("A plain request waits for one compressed request, however many hosts send them")
    func plainFirst() {
        for host in 0..<5 { connect(from: "h\(host):1", sending: compressedCall(1)) }
        let message = [0, 0, 2, 0, 1] + [UInt8](repeating: 0, count: LongRequests.bytesAtOnce + 1)
        server.feed(RawFrame.call(1, "/t.T/Note"))
        for start in stride(from: 0, to: message.count, by: 16_000) {
            server.feed(RawFrame.data(1, Array(message[start...].prefix(16_000)), isLast: start + 16_000 >= message.count))
        }
        #expect(handled.isEmpty)
        server.startLongRequests()
        #expect(handled.prefix(2).contains("raw 131073"))
    }

    @Test("A connection is not taken for dead while it waits here")
    func silence() {
        server.feed(compressedCall(1))
        for _ in 0..<60 { _ = server.advance(.seconds(5)) }
        #expect(server.session.failure == nil)
        server.startLongRequests()
        #expect(handled.count == 1)
    }

    @Test("A compressed message of a stream waits too, and must be short")
    func inStream() {
        #expect(!server.feed(compressedCall(1, "/t.T/Chat")).contains { $0.isHeaders })
        server.startLongRequests()
        #expect(
            server.output().fields(HeaderReader(), stream: 1)["grpc-message"]
                == "a message decompresses to more than the limit of 262144 bytes")
    }

    @Test("What a compressed stream has sent while it waited at the gate comes piece by piece, and its end comes last")
    func afterGate() {
        var waiting: ServerCall?
        server.core.gate = { call in
            waiting = call
            return false
        }
        // "hi", as zlib compresses it.
        let message: [UInt8] = [1, 0, 0, 0, 10, 120, 156, 203, 200, 4, 0, 1, 59, 0, 210]
        server.feed(RawFrame.call(1, "/t.T/Chat", [("grpc-encoding", "deflate")]))
        server.feed(RawFrame.data(1, Array(repeatElement(message, count: 100).joined()), isLast: true))
        waiting.take()?.admit()
        server.shortTurn()
        func answers(in frames: [ReceivedFrame]) -> Int { frames.filter { $0.type == 0 }.reduce(0) { $0 + $1.payload.count } / 7 }
        #expect(answers(in: server.output()) == 8)
        server.startLongRequests()
        let rest = server.output()
        #expect(answers(in: rest) == 92)
        #expect(rest.last?.isHeaders == true && server.session.openCalls == 0)
    }

    @Test("A method that allows longer messages than others allows no longer compressed ones")
    func longMethod() {
        var options = ServerOptions()
        options.maxMessageBytes = 100_000
        let server = RawServer(options)
        server.core.register(
            ServerMethod(path: "/t.T/Long", maxMessageBytes: 2 << 20, handler: .message { call, _ in call.reply(Bytes()) }))
        #expect(server.feed(RawFrame.start + compressedCall(1, "/t.T/Long")).fields(HeaderReader(), stream: 1)["grpc-status"] == "8")
    }

    @Test("Megabytes of empty blocks, which unpack to nothing in two seconds, are refused")
    func emptyBlocks() {
        // Four empty blocks with fixed codes take five bytes (RFC 1951, 3.2.6). Then the last block, and the checksum of nothing.
        let blocks: [UInt8] = [0x78, 0x9c] + repeatElement([2, 8, 32, 128, 0], count: 800_000).joined() + [3, 0, 0, 0, 0, 1]
        let message = [1] + withUnsafeBytes(of: UInt32(blocks.count).bigEndian, Array.init) + blocks
        server.feed(RawFrame.call(1, "/t.T/Note", [("grpc-encoding", "deflate")]))
        for start in stride(from: 0, to: message.count, by: 16_000) {
            server.feed(RawFrame.data(1, Array(message[start...].prefix(16_000)), isLast: start + 16_000 >= message.count))
        }
        server.startLongRequests()
        #expect(server.output().fields(HeaderReader(), stream: 1)["grpc-message"]?.hasPrefix("a message takes too long") == true)
    }

    @Test("A call that was cancelled while it waited is not run, nor one whose connection has ended")
    func cancelled() {
        server.feed(compressedCall(1) + compressedCall(3) + RawFrame.reset(1))
        connect(from: "a:1", sending: compressedCall(1))
        others[0].end()
        server.startLongRequests()
        #expect(handled == ["raw 1048576"])
        #expect(server.core.ledger.used(.inbound) == server.session.inboundBytes)
    }

    @Test("A few bytes that end many calls at once do not start them all")
    func manyEnds() {
        let streams = (0..<40).map { UInt32(2 * $0 + 1) }
        for stream in streams {
            server.feed(RawFrame.call(stream, "/t.T/Note") + RawFrame.message(stream, Array(repeating: 0, count: 16_000), isLast: false))
        }
        server.feed(streams.flatMap { RawFrame.data($0, [], isLast: true) })
        #expect(handled.count == LongRequests.bytesAtOnce / 16_000)
        server.startLongRequests()
        #expect(handled.count == streams.count)
    }
}
