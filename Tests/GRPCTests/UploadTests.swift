import Admission
import Base
import Testing

@testable import GRPC

@Suite("Large requests beyond the inbound buffer")
struct UploadTests {
    @Test("They wait in their clients, and all are served", arguments: [1, 24])
    func allServed(connections: Int) async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.inbound: 6 << 20, .uploads: 2 << 20])
        let harness = try await Harness(options) { server in server.register("/t.T/Take") { call, _ in call.reply("ok") } }
        var channels: [Channel] = []
        for _ in 0..<connections { channels.append(await harness.channel()) }
        let message = Bytes(repeating: 1, count: 1 << 20)
        let calls = (0..<24).map { channels[$0 % connections] }.map { channel in Task { await harness.unary(channel, "/t.T/Take", message) }
        }
        for call in calls { #expect(await call.value.status == .ok) }
        #expect(await harness.onServer { harness.server.ledger.used(.uploads) } == 0)
        await harness.stop()
    }

    @Test("Too many are refused as not applied, and their connection still serves small calls")
    func refused() {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.inbound: 300_000, .uploads: 1 << 20])
        options.refusalTrailers.add("not-applied", "1")
        let (server, reader) = (RawServer(options), HeaderReader())
        let start = [0, 0, 16, 0, 0] + [UInt8](repeating: 1, count: 16_000)
        let calls = stride(from: UInt32(1), to: 60, by: 2).flatMap { RawFrame.call($0, "/t.T/Echo") + RawFrame.data($0, start) }
        let last = server.feed(RawFrame.start + calls).fields(reader, stream: 59)
        #expect(last["grpc-status"] == "8" && last["not-applied"] == "1" && last["grpc-message"]?.contains("limit of 300000") == true)
        #expect(server.feed(RawFrame.call(61, "/t.T/Echo") + RawFrame.message(61, [1])).fields(reader, stream: 61)["grpc-status"] == "0")
    }
}
