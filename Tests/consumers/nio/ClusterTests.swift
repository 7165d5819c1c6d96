import SwiftwaterClient
import SwiftwaterTesting
import Testing

@Test func aValueSurvivesTheLeader() async throws {
    try await TestCluster.run(options: .init(timeout: .seconds(60))) { cluster, client in
        try await client.set("greeting", to: "hello")
        try await cluster.kill(cluster.leader())
        #expect(try await client.get("greeting")?.value == "hello")
    }
}
