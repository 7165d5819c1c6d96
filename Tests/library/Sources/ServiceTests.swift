import Configuration
import Foundation
import FoundationNetworking
import InMemoryLogging
import InMemoryTracing
import Logging
import Metrics
import MetricsTestKit
import SwiftwaterClient
import Testing
import Tracing

extension Library {
    @Test("A call that passes a dead member leaves a log line, metrics and a span")
    func telemetry() async throws {
        try await Cluster.run { cluster, _ in
            let (log, metrics, tracer) = (InMemoryLogHandler(), TestMetrics(), InMemoryTracer())
            let dead = "127.0.0.1:\(nextPort())"
            var options = Cluster.patient
            options.logger = Logger(label: "test") { _ in log }
            try await Swiftwater.withClient(endpoints: [dead] + cluster.endpoints, options: options) { client in
                try await withMetricsFactory(metrics) { try await withTracer(tracer) { _ = try await client.get("k") } }
            }
            #expect(log.entries.first?.metadata["endpoint"] == "\(dead)")
            #expect(metrics.counterTotal(label: "swiftwater_client_failed_attempts_total", dimensions: [("endpoint", dead)]) > 0)
            #expect(
                try metrics.expectTimer("swiftwater_client_call_duration_seconds", [("method", "Get"), ("code", "ok")]).values.count == 1)
            #expect(tracer.finishedSpans.map(\.operationName) == ["swiftwater.v1.KV/Get"])
            #expect(tracer.finishedSpans.first?.attributes.get("server.address") == .string("127.0.0.1"))
            #expect(tracer.finishedSpans.first?.attributes.get("server.port") == .int64(Int64(cluster.ports[0])))
            #expect(tracer.performedContextInjections.last?.values[InMemoryTracer.spanIDKey] == tracer.finishedSpans.first?.spanID)
        }
    }

    @Test("The provider follows its key, also into a new store, and keeps the last good document")
    func configuration() async throws {
        try await Cluster.run { cluster, client in
            let provider = SwiftwaterProvider<JSONSnapshot>(client: client, key: "config")
            let config = ConfigReader(provider: provider)
            try await client.set("config", to: #"{"http": {"limit": 1}}"#)
            #expect(try await config.fetchInt(forKey: "http.limit") == 1)
            let following = Task { try await provider.run() }
            try await config.watchInt(forKey: "http.limit", default: 0) { updates in
                var limits = updates.makeAsyncIterator()
                #expect(await limits.next(isolation: #isolation) == 1)
                try await client.set("config", to: "{")
                await #expect(throws: (any Error).self) { try await provider.reload() }
                #expect(config.int(forKey: "http.limit") == 1)
                try await client.set("config", to: #"{"http": {"limit": 2}}"#)
                #expect(await limits.next(isolation: #isolation) == 2)
                try await client.delete("config")
                #expect(await limits.next(isolation: #isolation) == 0)
                try await cluster.wipe()
                #expect(try await client.get("config") == nil)
                try await client.set("config", to: #"{"http": {"limit": 3}}"#)
                #expect(await limits.next(isolation: #isolation) == 3)
            }
            following.cancel()
            try await following.value
        }
    }

    @Test("The example serves, follows its configuration, and exits with 0 on SIGTERM")
    func example() async throws {
        try await Cluster.run { cluster, client in
            let port = nextPort()
            let greeter = Process()
            greeter.executableURL = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent().appending(path: "greeter")
            greeter.environment = ["SWIFTWATER_ENDPOINTS": cluster.endpoints[0], "PORT": "\(port)"]
            try greeter.run()
            defer { if greeter.isRunning { kill(greeter.processIdentifier, SIGKILL) } }
            func visit() async throws -> String {
                var request = URLRequest(url: try #require(URL(string: "http://127.0.0.1:\(port)/visits/Ada")))
                request.httpMethod = "POST"
                return String(decoding: try await URLSession.shared.data(for: request).0, as: UTF8.self)
            }
            try await until { (try? await visit()) != nil }
            #expect(try await visit() == "Hello, Ada! You are visitor 2.\n")
            try await client.set("greeter/config", to: #"{"greeting": "Ahoy"}"#)
            try await until { try await visit().hasPrefix("Ahoy, Ada!") }
            greeter.terminate()
            try await until { !greeter.isRunning }
            #expect(greeter.terminationReason == .exit && greeter.terminationStatus == 0)
        }
    }
}
