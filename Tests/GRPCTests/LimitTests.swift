import Admission
import Base
import Testing

@testable import GRPC

@Suite("What clients may leave unfinished")
struct LimitTests {
    @Test("Headers of open calls count, and so do all connections together")
    func headersCount() {
        var options = ServerOptions()
        options.maxInboundBytesPerConnection = 1_000_000
        options.ledger = Ledger(limits: [.inbound: 1_500_000])
        let server = RawServer(options)
        let metadata = [("a", String(repeating: "b", count: 10_000))]
        func openCalls(_ session: ServerSession, _ count: Int) {
            for number in 0..<count {
                let bytes = RawFrame.call(UInt32(2 * number + 1), "/t.T/Never", metadata)
                _ = bytes.withUnsafeBytes { session.receive($0) }
            }
        }
        server.feed(RawFrame.start)
        openCalls(server.session, 150)
        #expect(server.session.inboundBytes > 900_000 && server.session.inboundBytes <= 1_000_000 + 11_000)
        #expect(server.output().count { $0.isHeaders } > 40)
        let other = server.connect(from: "other")
        _ = RawFrame.start.withUnsafeBytes { other.receive($0) }
        openCalls(other, 80)
        #expect(server.session.failure?.contains("unfinished requests") == true)
        #expect(other.failure == nil)
        other.end()
    }

    @Test("Tiny headers count with the memory that they take")
    func tinyHeaders() {
        let server = RawServer()
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Never", Array(repeating: ("a", ""), count: 400)))
        #expect(server.session.inboundBytes > 400 * 128)
    }

    @Test("An unfinished header block counts until it ends, or its connection does", arguments: [false, true])
    func unfinishedHeaders(isFinished: Bool) {
        let server = RawServer()
        let field = RawFrame.field("a", String(repeating: "b", count: 12_000))
        let first = Array(RawFrame.call(1, "/t.T/Missing").dropFirst(9))
        server.feed(RawFrame.start + RawFrame.frame(1, flags: 0, stream: 1, first))
        let last = RawFrame.frame(9, flags: 4, stream: 1, field)
        server.feed(Array(last.dropLast()))
        #expect(server.core.ledger.used(.inbound) > 12_000)
        if isFinished { server.feed(Array(last.suffix(1))) } else { server.session.end() }
        _ = server.output()
        #expect(server.core.ledger.used(.inbound) == 0)
    }

    @Test("nghttp2's tables count by the most streams that a connection has had", arguments: ["", ":scheme"])
    func streamTables(missing: String) {
        let server = RawServer()
        let streams = stride(from: UInt32(1), to: 8_000, by: 2)
        server.feed(RawFrame.start + streams.flatMap { RawFrame.call($0, "/t.T/Never", without: missing) })
        if missing.isEmpty { server.feed(streams.flatMap { RawFrame.reset($0) }) }
        #expect(server.core.openCalls == 0)
        #expect(server.core.ledger.used(.inbound) > 150_000)
    }

    @Test("Input that waits for a later turn counts")
    func unfedInput() {
        let server = RawServer()
        server.session.noteUnfed(bytes: 60_000)
        #expect(server.core.ledger.used(.inbound) == 60_000)
    }

    @Test("A message that is nearly sent still counts whole")
    func nearlySent() {
        let server = RawServer()
        server.core.register(
            ServerMethod(path: "/t.T/Long", handler: .message { call, _ in call.reply(Bytes(Array(repeating: 1, count: 66_000))) }))
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Long") + RawFrame.message(1, []))
        #expect(server.session.outboundBytes < 1_000 && server.core.ledger.used(.outbound) == 66_000)
        server.feed(RawFrame.windowUpdate(0, 1_000) + RawFrame.windowUpdate(1, 1_000))
        #expect(server.core.ledger.used(.outbound) == 0)
    }

    @Test("Malformed or refused headers are not kept while the answer waits for the client", arguments: [":scheme", "content-type"])
    func rejectedHeaders(missing: String) {
        let server = RawServer()
        let calls = [1, 3].flatMap { RawFrame.call($0, "/t.T/Never", [("a", "b")], without: missing) }
        _ = (RawFrame.start + calls).withUnsafeBytes { server.session.receive($0) }
        #expect(server.session.call(stream: 1)?.request.memoryBytes == 0)
    }

    @Test("Requests of closed connections count while somebody works for them, and keep only large ones out")
    func closedConnectionsCount() {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.abandonedBytes: 45_000])
        let server = RawServer(options)
        var held: [ServerCall] = []
        server.core.register(ServerMethod(path: "/t.T/Hold", handler: .message { call, _ in held.append(call) }))
        func callAndClose(bytes count: Int) {
            let session = server.connect(from: "other")
            let bytes = RawFrame.start + RawFrame.call(1, "/t.T/Hold") + RawFrame.message(1, [UInt8](repeating: 1, count: count))
            _ = bytes.withUnsafeBytes { session.receive($0) }
            session.end()
        }
        for _ in 0..<10 { callAndClose(bytes: 10_000) }
        #expect(held.count == 5)
        callAndClose(bytes: 100)
        #expect(held.count == 6)
        held = []
        callAndClose(bytes: 10_000)
        #expect(held.count == 1)
        held = []
    }

    @Test("A client that stops in the middle of a message, or of reading an answer, is told so and let go")
    func stalls() {
        let server = RawServer()
        server.feed(RawFrame.start + RawFrame.call(1, "/t.T/Echo") + RawFrame.data(1, [0, 0, 0, 0, 9, 1]))
        // An answer longer than the window.
        server.core.register(
            ServerMethod(
                path: "/t.T/Long",
                handler: .message { call, _ in
                    call.reply(Bytes(repeating: 1, count: 100_000))
                }))
        server.feed(RawFrame.call(5, "/t.T/Long") + RawFrame.message(5, [1]))
        // A stream on which nobody owes anything may be silent.
        server.feed(RawFrame.call(7, "/t.T/Chat"))
        var ended: Set<UInt32> = []
        var waited = 0
        while ended.count < 2, waited < 1000 {
            waited += 1
            for frame in server.advance(.milliseconds(250)) {
                if frame.isPing, frame.flags == 0 { server.feed(RawFrame.pingAcknowledgement(frame.payload)) }
                if frame.isHeaders || frame.isReset { ended.insert(frame.stream) }
            }
        }
        #expect(ended == [1, 5])
        #expect(waited > 240 && waited < 480)
        #expect(server.session.failure == nil)
        #expect(server.core.openCalls == 1)
    }

    @Test("A message that waits for the end of its request is counted once, and given back")
    func heldMessage() {
        var options = ServerOptions()
        options.maxInboundBytesPerConnection = 100_000
        let server = RawServer(options)
        // 60,000 bytes in pieces, and no end of the request: the message is copied while it waits for that.
        let message = [0, 0, 0, 234, 96] + [UInt8](repeating: 1, count: 60_000)
        var bytes = RawFrame.start + RawFrame.call(1, "/t.T/Echo")
        for start in stride(from: 0, to: message.count, by: 16_000) {
            bytes += RawFrame.data(1, Array(message[start..<min(start + 16_000, message.count)]))
        }
        #expect(!server.feed(bytes).contains { $0.isHeaders })
        #expect(server.core.ledger.used(.inbound) >= 60_000 && server.core.ledger.used(.inbound) < 62_000)
        server.feed(RawFrame.reset(1))
        #expect(server.core.ledger.used(.inbound) == 0)
    }
}
