import Admission
import Base
import EventLoop
import Glibc
import Testing

@testable import GRPC

/// `scripts/test --io-threads 2 GRPCTests` runs the other suites on I/O threads too.
@Suite("A server with I/O threads", .timeLimit(.minutes(1)))
struct IOThreadTests {
    @Test("carries messages, metadata, errors and deadlines")
    func calls() async throws {
        let harness = try await Harness(ioThreads: 2)
        let large = Bytes(repeating: 7, count: 3 << 20)
        var metadata = Metadata()
        metadata.add("ask", "this")
        for channel in [await harness.channel(), await harness.channel()] {
            #expect(await harness.unary(channel, "/t.T/Echo", large).message == large)
            #expect(await harness.unary(channel, "/t.T/Metadata", "", metadata: metadata).trailers["got"] == "this")
            #expect(await harness.unary(channel, "/t.T/Fail", "").status.code == .failedPrecondition)
            #expect(await harness.unary(channel, "/t.T/Unknown", "").status.code == .unimplemented)
            #expect(await harness.unary(channel, "/t.T/Never", "", timeout: .milliseconds(50)).status.code == .deadlineExceeded)
        }
        #expect(await harness.eventually { await harness.onServer { harness.server.ledger.used(.inbound) == 0 } })
        await harness.stop()
    }

    @Test("makes a response's source off the server's loop")
    func source() async throws {
        struct Place: MessageSource {
            let loop: Loop
            let count = 3
            func next() -> Bytes { loop.isCurrent ? "own" : "i/o" }
        }
        let harness = try await Harness(ioThreads: 1) { server in
            server.register("/t.T/Place") { [loop = server.loop] call, _ in call.reply(Place(loop: loop), holding: 100) }
        }
        #expect(await harness.unary(harness.channel(), "/t.T/Place", "").message == "i/o")
        await harness.stop()
    }

    /// The first case exceeds one connection's window, and the second only the thread's budget.
    @Test("stops reading while the server's loop is stuck, and loses nothing", arguments: [(1, 1_000), (600, 8)])
    func backPressure(connections: Int, calls: Int) async throws {
        raiseOpenFileLimit()
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.inbound: 8 << 20])
        options.handshakeTimeout = .seconds(60)
        let harness = try await Harness(options, ioThreads: 1)
        let clients = PingingClients()
        await harness.onClient { for _ in 0..<connections { clients.connect(to: harness.port, on: harness.clientThread.loop) } }
        #expect(await harness.eventually { clients.answered.value == connections })

        let isStuck = Mutexed(true)
        harness.serverThread.loop.perform { while isStuck.value { usleep(1_000) } }
        let requests = (0..<UInt32(calls)).flatMap { RawFrame.call(2 * $0 + 1, "/t.T/Never") + RawFrame.message(2 * $0 + 1, [1]) }
        await harness.onClient { for client in clients.all { client.write(Bytes(requests + RawFrame.ping)) } }
        try await Task.sleep(for: .seconds(1))
        #expect(clients.answered.value < 2 * connections)

        isStuck.set(false)
        #expect(await harness.eventually { clients.answered.value == 2 * connections })
        #expect(await harness.eventually { await harness.onServer { harness.server.openCallCount == connections * calls } })
        await harness.stop()
    }
}

/// An I/O thread answers a ping by itself, which shows how far it has read.
private final class PingingClients: @unchecked Sendable {
    let answered = Mutexed(0)
    var all: [TCPConnection] = []

    func connect(to port: UInt16, on loop: Loop) {
        _ = TCPConnection.connect(to: "127.0.0.1", port: port, on: loop, timeout: .seconds(50)) { [self] result in
            guard case .success(let connection) = result else { return }
            all.append(connection)
            connection.onRead = { [answered] bytes in
                answered.set(answered.value + ReceivedFrame.parse(bytes.withUnsafeBytes { Array($0) }).count { $0.type == 6 })
            }
            connection.write(Bytes(RawFrame.start + RawFrame.ping))
            connection.resumeReading()
        }
    }
}
