import SwiftwaterClient
import Testing

private struct Mistake: Error {}

// Tests/python/clients/test_client_transactions.py has many callers, a killed leader and an unknown outcome.
extension Library {
    @Test("A function reads at one revision, sees its own writes, and writes nothing if it throws")
    func ownWrites() async throws {
        try await Cluster.run { _, client in
            try await client.transact(then: ["a", "b", "c"].map { .set($0, to: "old") })
            let escaped = try await client.atomically { tx in
                #expect(try await tx.get("a") == "old")
                try await client.set("b", to: "new")
                #expect(try await tx.get("b") == "old")
                return tx
            }
            await expect(.failedPrecondition) { try escaped.set("a", to: "late") }
            await #expect(throws: Mistake.self) {
                try await client.atomically { tx in
                    try tx.delete("a")
                    for key: Key in ["aa", "c"] { try tx.set(key, to: "mine") }
                    #expect(try await tx.get("a") == nil)
                    #expect(try await tx.range(.span("a", before: "c")).map(\.value) == ["mine", "new"])
                    #expect(try await tx.range(.span("b", before: "")).map(\.value) == ["new", "mine"])
                    throw Mistake()
                }
            }
            #expect(try await client.list(.prefix("")).entries.map(\.value) == ["old", "new", "old"])
        }
    }

    @Test("A function runs again after a change to what it has read, or a compaction, and only then")
    func conflicts() async throws {
        try await Cluster.run { cluster, client in
            let cases: [(change: Transaction.Operation, runs: Int)] = [
                (.set("key", to: ""), 2), (.delete("key"), 2), (.set("absent", to: ""), 2), (.set("range/new", to: ""), 2),
                (.delete("range/old"), 2), (.set("empty/new", to: ""), 2), (.set("unread", to: ""), 1),
            ]
            for (change, expected) in cases {
                try await client.transact(then: [.deleteAll, .set("key", to: ""), .set("range/old", to: ""), .set("range/other", to: "")])
                var runs = 0
                try await client.atomically { tx in
                    runs += 1
                    for key: Key in ["key", "absent"] { _ = try await tx.get(key) }
                    for prefix: Key in ["range/", "empty/"] { _ = try await tx.range(.prefix(prefix)) }
                    if runs == 1 { try await client.transact(then: [change]) }
                    try tx.set("runs", to: "\(runs)")
                }
                #expect(try await client.get("runs")?.value == "\(expected)", "\(change)")
            }
            let seen = try await client.atomically { tx in
                if try await tx.get("compacted") == nil { try await cluster.command("compact \(client.set("compacted", to: "yes"))") }
                return try? await tx.get("compacted")
            }
            #expect(seen == "yes")
        }
    }

    @Test("A failed fence, too many operations and endless conflicts each end a transaction without a write")
    func refusals() async throws {
        try await Cluster.run { cluster, client in
            let lock = try await client.withLock("door") { lock in
                try await client.atomically(fence: .held(lock)) { tx in
                    if try await tx.get("k") == nil { try await client.set("k", to: "conflict") }
                    try tx.set("k", to: await tx.get("k") == nil ? "first run" : "second run")
                }
                return lock
            }
            await expect(.lost) { try await client.atomically(fence: .held(lock)) { try $0.delete("k") } }
            await expect(.lost) { try await client.atomically(fence: .held(lock)) { try await $0.get("k") } }
            await expect(.invalidArgument) {
                try await client.atomically { tx in for number in 0...10_000 { try tx.set("\(number)", to: "") } }
            }
            try await Swiftwater.withClient(endpoints: cluster.endpoints, options: .init(timeout: .milliseconds(300))) { hasty in
                await expect(.unavailable) {
                    try await hasty.atomically { tx in
                        _ = try await tx.get("busy")
                        try await client.set("busy", to: "")
                        try tx.delete("k")
                    }
                }
            }
            #expect(try await client.get("k")?.value == "second run")
        }
    }
}
