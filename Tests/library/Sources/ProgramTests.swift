import Configuration
import SwiftwaterClient
import SwiftwaterTesting
import Testing

private final class Tally {
    var count = 0
}

private actor Clerk {
    private let tally = Tally()

    func count(with client: Swiftwater) async throws -> Int {
        let same = try await client.withLock("desk") { _ in
            preconditionIsolated()
            return try await client.withLease { _ in
                preconditionIsolated()
                tally.count += 1
                return tally
            }
        }
        return same.count
    }
}

extension Library {
    @Test("A block runs on its caller's actor, and a lost lock cancels only the block")
    func isolation() async throws {
        try await Cluster.run { _, client in
            let count = try await Clerk().count(with: client)
            #expect(count == 1)
            var wasCancelled = false
            await expect(.lost) {
                try await client.withLock("door") { lock in
                    _ = try? await client.delete(lock.key)
                    try? await waitForCancellation()
                    wasCancelled = Task.isCancelled
                }
            }
            #expect(wasCancelled && !Task.isCancelled)
        }
    }

    @Test("A holder cannot wait for itself, but a task that it starts gets the next turn")
    func nesting() async throws {
        try await Cluster.run { _, client in
            let successor = try await client.withLock("jobs/door") { _ in
                let error = await #expect(throws: SwiftwaterError.self) {
                    try await client.withLease { _ in try await client.scope("jobs/").withLock("door") { _ in } }
                }
                #expect(error?.reason == .alreadyHeld)
                let successor = Task { try await client.withLock("jobs/door") { _ in "entered" } }
                try await until { try await client.count(.prefix("jobs/door/")) == 2 }
                return successor
            }
            #expect(try await successor.value == "entered")
        }
    }

    @Test("A call before run(), and one without the TLS that the member requires, each name their remedy")
    func earlyErrors() async throws {
        try await Cluster.run(isSecure: true) { cluster, _ in
            let client = try Swiftwater(endpoints: cluster.endpoints, options: .init(timeout: .seconds(3600)))
            let idle = await #expect(throws: SwiftwaterError.self) { try await client.set("k", to: "v") }
            #expect(idle?.message.contains("call run()") == true)
            let plain = await #expect(throws: SwiftwaterError.self) { try await client.run { try await $0.get("k") } }
            #expect(plain?.message.contains("requires TLS") == true, "\(plain?.message ?? "")")
        }
    }

    @Test("A running client and its view go on with a new password, and settings come from a ConfigReader")
    func newPassword() async throws {
        try await Cluster.run { cluster, _ in
            for line in ["user add root", "user grant root root", "auth enable"] { try await cluster.command(line, input: "first\n") }
            let settings = [
                "STORE_ENDPOINTS": cluster.endpoints[0], "STORE_USER": "root", "STORE_PASSWORD": "first", "STORE_TIMEOUT": "60",
            ]
            let config = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: settings))
            try await Swiftwater(config: config.scoped(to: "store")).run { client in
                try await client.withView(of: "k") { view in
                    try await cluster.command("--user root:first user passwd root", input: "second\n")
                    await expect(.unauthenticated) { try await client.set("k", to: "refused") }
                    try client.setUser(.named("root", password: "second"))
                    try await client.set("k", to: "accepted")
                    try await view.sync()
                    #expect(view["k"]?.value == "accepted")
                }
            }
            for (name, value) in [("STORE_ENDPOINTS", ""), ("STORE_CA", ""), ("STORE_CERT", "alone.crt"), ("STORE_TIMEOUT", "soon")] {
                let wrong = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: [name: value]))
                await expect(.invalidArgument) { try Swiftwater(config: wrong.scoped(to: "store")) }
            }
        }
    }

    @Test("A view is cut off while its member has no quorum, and the test kit's commands bring the members back")
    func cutOffView() async throws {
        try await TestCluster.run(options: Cluster.patient) { cluster, client in
            try await client.set("k", to: "before")
            try await client.withView(of: "k") { view in
                #expect(!view.isCutOff)
                try await cluster.stop("n2")
                try await cluster.freeze("n3")
                try await until { view.isCutOff }
                #expect(view["k"]?.value == "before")
                try await cluster.resume("n3")
                try await cluster.restart("n2")
                try await client.set("k", to: "after")
                try await view.sync()
                #expect(view["k"]?.value == "after")
                try await until { !view.isCutOff }
            }
            await #expect(throws: TestCluster.Failure.self) { try await cluster.kill("n4") }
        }
    }

    @Test("Each call of a burst has its own result, also if it fails or is too large to be gathered")
    func gatheredCalls() async throws {
        try await Cluster.run { _, client in
            let large = Value(String(repeating: "x", count: 40_000))
            try await client.set("large", to: large)
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<100 {
                    group.addTask { try #require(await client.increment("\(number)", by: Int64(number)) == number) }
                    group.addTask { try #require(await client.get("large")?.value == large) }
                    group.addTask {
                        let error = await #expect(throws: SwiftwaterError.self) { try await client.increment("large") }
                        #expect(error?.reason == .notCounter)
                    }
                }
            }
        }
    }

    @Test("A transaction's page conflicts only with changes up to its last key")
    func limitedRange() async throws {
        try await Cluster.run { _, client in
            for (intruder, expected) in [("jobs/0", 2), ("jobs/3", 1)] {
                try await client.transact(then: [.deleteAll, .set("jobs/1", to: ""), .set("jobs/2", to: ""), .set("jobs/4", to: "")])
                var runs = 0
                try await client.atomically { tx in
                    runs += 1
                    try tx.delete("jobs/1")
                    #expect(try await tx.range(.prefix("jobs/"), limit: 1).map(\.key) == [runs == 1 ? "jobs/2" : "jobs/0"])
                    if runs == 1 { try await client.set(intruder, to: "") }
                }
                #expect(runs == expected)
            }
        }
    }
}
