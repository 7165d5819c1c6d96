import Base
import Testing

@testable import EventLoop

@Suite("Connecting to a name with several addresses", .timeLimit(.minutes(1)))
struct ConnectAttemptTests {
    @Test("tries the next address beside one that is silent")
    func silentAddress() async throws {
        let silent = try SilentListener()
        defer { silent.close() }
        try await withTestLoop { test in
            let reached: UInt16? = try await test.until { loop, done in
                let port = try serve(loop) { $0.resumeReading() }
                let attempt = ConnectAttempt(host: "two", port: port, loop: loop) { result in
                    guard case .success(let connection) = result else { return done(nil) }
                    done(connection.peerAddress?.port)
                    connection.close()
                }
                let addresses = [silent.port, port].map { SocketAddress(numeric: "127.0.0.1", port: $0)! }
                // Half of it for each address would be longer than a test may take.
                attempt.start(timeout: .seconds(600)) { $0(.success(addresses)) }
            }
            #expect(reached != nil && reached != silent.port)
        }
    }

    @Test("tries the address that was to be avoided last, though it answers")
    func avoidedAddress() async throws {
        try await withTestLoop { test in
            let (avoided, reached): (UInt16, UInt16?) = try await test.until { loop, done in
                let ports = try [serve(loop) { $0.resumeReading() }, serve(loop) { $0.resumeReading() }]
                let addresses = ports.map { SocketAddress(numeric: "127.0.0.1", port: $0)! }
                let attempt = ConnectAttempt(host: "two", port: ports[0], loop: loop, avoided: addresses[0]) { result in
                    guard case .success(let connection) = result else { return done((ports[0], nil)) }
                    done((ports[0], connection.peerAddress?.port))
                    connection.close()
                }
                attempt.start(timeout: .seconds(600)) { $0(.success(addresses)) }
            }
            #expect(reached != nil && reached != avoided)
        }
    }
}
