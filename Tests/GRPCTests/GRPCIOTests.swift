import Foundation
import TestSupport
import Testing

/// Google's client against our server: what two programs of ours agree on proves little.
@Suite("grpcio", .timeLimit(.minutes(2)))
struct GRPCIOTests {
    @Test("A grpcio client makes every kind of call")
    func client() async throws {
        let harness = try await Harness()
        let script = Repository.root.appending(path: "Tests/GRPCTests/grpcio_client.py").path
        #expect(try await TestProcess.run([Repository.python, script, "127.0.0.1:\(harness.port)"]).text == "ok\n")
        await harness.stop()
    }
}
