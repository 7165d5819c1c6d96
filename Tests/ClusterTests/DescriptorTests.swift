import Foundation
import Glibc
import Testing

extension WithIOThreads {
    /// A process may have only so many files and connections open.
    @Suite struct DescriptorTests {
        @Test("Idle connections never take the descriptors that the log needs", .timeLimit(.minutes(2)))
        func idleConnections() async throws {
            let cluster = try TestCluster(members: 1)
            try await cluster.withCleanUp {
                try cluster.start("n1", under: ["prlimit", "--nofile=400"])
                try await cluster.waitForLeader()
                let port = cluster.ports[0]
                let idle = (0..<600).compactMap { _ in connectTo(port) }
                defer { for socket in idle { close(socket) } }
                #expect(idle.count > 500)
                // A new connection is accepted after all of those, so none of them evicts it.
                let client = TestClient(cluster.endpoints[0])
                // Several segments of two megabytes.
                let value = String(repeating: "v", count: 500_000)
                for number in 0..<30 { try await client.set("k\(number % 3)", value) }
                #expect(cluster.isRunning("n1"))
            }
        }

        private func connectTo(_ port: UInt16) -> Int32? {
            let number = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_port = port.bigEndian
            address.sin_addr.s_addr = inet_addr("127.0.0.1")
            let result = withUnsafePointer(to: &address) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { connect(number, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
            }
            guard result == 0 else {
                close(number)
                return nil
            }
            return number
        }
    }
}
