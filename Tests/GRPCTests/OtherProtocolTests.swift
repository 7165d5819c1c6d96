import Base
import EventLoop
import Testing

@testable import GRPC

/// One port for gRPC and whatever else is spoken.
@Suite("A port with two protocols", .timeLimit(.minutes(1)))
struct OtherProtocolTests {
    private static let request = "POST / HTTP/1.1\r\nHost: x\r\n\r\n"

    @Test("hands over who does not speak HTTP/2, with all that was said, however it came", arguments: [request.count, 1, 3], [0, 2])
    func handOver(piece: Int, ioThreads: Int) async throws {
        let harness = try await Harness(ioThreads: ioThreads)
        let taken = Mutexed("")
        await harness.onServer {
            harness.server.onOtherProtocol = { connection, said, _ in
                let hear = { [unowned connection] (text: String) in
                    taken.set(taken.value + text)
                    if taken.value == Self.request { connection.write("hello" as Bytes) }
                }
                connection.onRead = { hear(String(decoding: $0.withUnsafeBytes { Array($0) }, as: UTF8.self)) }
                connection.onClose = { _ in taken.set(taken.value + "end") }
                hear(said.utf8String ?? "")
                connection.resumeReading()
            }
        }
        let answer = Mutexed("")
        await harness.onClient {
            _ = TCPConnection.connect(to: "127.0.0.1", port: harness.port, on: harness.clientThread.loop, timeout: .seconds(50)) { result in
                guard case .success(let connection) = result else { return }
                connection.onRead = { [unowned connection] bytes in
                    answer.set(answer.value + String(decoding: bytes.withUnsafeBytes { Array($0) }, as: UTF8.self))
                    if answer.value == "hello" { connection.finish() }
                }
                connection.resumeReading()
                say(Self.request[...], in: piece, on: connection)
            }
        }
        #expect(await harness.eventually { taken.value == Self.request + "end" })
        // Not a byte of HTTP/2 before.
        #expect(answer.value == "hello")
        let channel = await harness.channel()
        #expect(await harness.unary(channel, "/t.T/Echo", "x").isOK)
        await harness.stop()
    }
}

/// Each piece in a packet of its own.
private func say(_ text: Substring, in size: Int, on connection: TCPConnection) {
    guard !text.isEmpty else { return }
    connection.write(Bytes(utf8: String(text.prefix(size))))
    var timer: EventLoop.Timer?
    timer = EventLoop.Timer(connection.loop) {
        timer?.close()
        say(text.dropFirst(size), in: size, on: connection)
    }
    timer?.start(after: .milliseconds(2))
}
