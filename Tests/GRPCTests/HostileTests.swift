import Admission
import Base
import EventLoop
import Testing

@testable import GRPC

/// Clients that misbehave over real sockets: each pays alone.
@Suite("Hostile clients", .timeLimit(.minutes(1)))
struct HostileTests {
    /// A bare connection: says what it is told to, and reads or not.
    private final class Bare: @unchecked Sendable {
        let isClosed = Mutexed(false)
        private var tcp: TCPConnection?

        func connect(_ harness: Harness, saying bytes: [UInt8], reading: Bool) async {
            await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
                harness.clientThread.loop.perform { [self] in
                    TCPConnection.connect(
                        to: "127.0.0.1", port: harness.port, on: harness.clientThread.loop, timeout: .seconds(50)
                    ) { [self] result in
                        if case .success(let tcp) = result {
                            self.tcp = tcp
                            tcp.onRead = { _ in }
                            tcp.onClose = { [isClosed] _ in isClosed.set(true) }
                            if reading { tcp.resumeReading() }
                            tcp.write(Bytes(bytes))
                        }
                        done.resume()
                    }
                }
            }
        }

        func close(_ harness: Harness) async { await harness.onClient { [self] in tcp?.close() } }
    }

    @Test("Garbage instead of HTTP/2: closed, the log says why, others go on")
    func garbage() async throws {
        let harness = try await Harness()
        let channel = await harness.channel()
        let bare = Bare()
        await bare.connect(harness, saying: Array("GET / HTTP/1.1\r\nHost: x\r\n\r\n".utf8), reading: true)
        #expect(await harness.eventually { bare.isClosed.value })
        #expect(await harness.eventually { harness.log.hasDropped("not HTTP/2") })
        #expect(await harness.unary(channel, "/t.T/Echo", "x").isOK)
        await harness.stop()
    }

    @Test("A connection that never speaks is closed after the handshake's time")
    func mute() async throws {
        var options = ServerOptions()
        options.handshakeTimeout = .milliseconds(300)
        let harness = try await Harness(options)
        let bare = Bare()
        await bare.connect(harness, saying: [], reading: true)
        #expect(await harness.eventually { bare.isClosed.value })
        #expect(await harness.eventually { harness.log.hasDropped("no HTTP/2 settings") })
        await harness.stop()
    }

    @Test(
        "A client that never reads its answers is dropped, at the limit or for its silence; others go on",
        arguments: [
            (8 << 20, "bytes of responses are unread", 0), (1 << 30, "keepalive ping", 0), (1 << 30, "keepalive ping", 2),
        ])
    func neverReads(limit: Int, reason: String, ioThreads: Int) async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.outbound: limit])
        if reason == "keepalive ping" {
            (options.handshakeTimeout, options.keepaliveInterval, options.keepaliveTimeout) = (.seconds(2), .seconds(1), .seconds(2))
        }
        let harness = try await Harness(options, ioThreads: ioThreads)
        let channel = await harness.channel()
        let bare = Bare()
        // Windows wide open, and then four calls that are answered with more than the lower limit each.
        var bytes = RawFrame.preface + RawFrame.frame(4, [0, 4, 127, 255, 255, 255]) + RawFrame.windowUpdate(0, 1 << 30)
        let message = [UInt8](repeating: 1, count: 16_000)
        for number in 0..<4 {
            let stream = UInt32(2 * number + 1)
            bytes += RawFrame.call(stream, "/t.T/Swell") + RawFrame.message(stream, message)
        }
        await harness.onServer {
            harness.server.register("/t.T/Swell") { call, _ in call.reply(Bytes(repeating: 1, count: 9 << 20)) }
        }
        await bare.connect(harness, saying: bytes, reading: false)
        #expect(await harness.eventually { harness.log.hasDropped(reason) })
        #expect(await harness.onServer { harness.server.outboundBytes } < 1 << 20)
        #expect(await harness.unary(channel, "/t.T/Echo", "x").isOK)
        await bare.close(harness)
        await harness.stop()
    }

    @Test("A connection that only waits for news gives way to one that wants something")
    func watchersGiveWay() async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.connections: 1])
        let harness = try await Harness(options) { server in server.register("/t.T/News") { call, _ in call.countAsIdle() } }
        let watcher = Bare()
        await watcher.connect(harness, saying: RawFrame.start + RawFrame.call(1, "/t.T/News") + RawFrame.message(1, []), reading: true)
        #expect(await harness.eventually { await harness.onServer { harness.server.openCallCount } == 1 })
        #expect(await harness.unary(await harness.channel(), "/t.T/Echo", "x").isOK)
        #expect(await harness.eventually { watcher.isClosed.value })
        await harness.stop()
    }

    @Test("A stream on which nothing is sent gives way, though its client allows no byte of an answer")
    func silentStreamsGiveWay() async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.connections: 1])
        let harness = try await Harness(options) { server in server.register(stream: "/t.T/Silent") { $0.send("x") } }
        // SETTINGS_INITIAL_WINDOW_SIZE: 0.
        let noWindow: [UInt8] = [0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0]
        let silent = Bare()
        await silent.connect(harness, saying: RawFrame.start + noWindow + RawFrame.call(1, "/t.T/Silent"), reading: true)
        #expect(await harness.eventually { await harness.onServer { harness.server.openCallCount } == 1 })
        #expect(await harness.unary(await harness.channel(), "/t.T/Echo", "x").isOK)
        #expect(await harness.eventually { silent.isClosed.value })
        await harness.stop()
    }

    @Test("Idle connections give way though all have spoken since the last newcomer")
    func chattyGiveWay() async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.connections: 2])
        let harness = try await Harness(options)
        let channels = [await harness.channel(), await harness.channel(), await harness.channel(), await harness.channel()]
        for channel in channels[..<3] { #expect(await harness.unary(channel, "/t.T/Echo", "x").isOK) }
        #expect(await harness.eventually { await harness.onServer { harness.server.connectionCount } == 2 })
        for channel in channels[1...] { #expect(await harness.unary(channel, "/t.T/Echo", "x").isOK) }
        #expect(await harness.onServer { harness.server.ledger.refusals(.connections) } == 0)
        await harness.stop()
    }

    @Test("One connection too many takes the place of the quietest one without a call; where all have one it serves only probes")
    func tooMany() async throws {
        var options = ServerOptions()
        options.ledger = Ledger(limits: [.connections: 2])
        options.policy = { MethodPolicy($0 == "/t.T/Probe" ? .stranger : .client) }
        let harness = try await Harness(options) { server in server.register("/t.T/Probe") { call, _ in call.reply("ok") } }
        let bares = [Bare(), Bare()]
        for bare in bares { await bare.connect(harness, saying: RawFrame.start, reading: true) }
        #expect(await harness.eventually { await harness.onServer { harness.server.connectionCount } == 2 })
        let channels = [await harness.channel(), await harness.channel()]
        #expect(await harness.unary(channels[0], "/t.T/Echo", "x").isOK)
        #expect(await harness.unary(channels[1], "/t.T/Echo", "x").isOK)
        #expect(await harness.eventually { bares[0].isClosed.value && bares[1].isClosed.value })
        let calls = channels.map { channel in Task { await harness.unary(channel, "/t.T/Never", "x") } }
        #expect(await harness.eventually { await harness.onServer { harness.server.openCallCount } == 2 })
        let late = await harness.channel()
        let refusal = await harness.unary(late, "/t.T/Echo", "x").status
        #expect(refusal.code == .unavailable && refusal.message.contains("limit of 2 connections"))
        #expect(await harness.unary(late, "/t.T/Probe", "x").isOK)
        await harness.stop()
        for call in calls { _ = await call.value }
    }
}
