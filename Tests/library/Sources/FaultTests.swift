import Foundation
import SwiftwaterClient
import Testing

extension Library {
    @Test(
        "Through the loss of the leader each write applies once, and a watch sees each once", arguments: [SIGKILL, SIGSTOP])
    func lostLeader(signal: Int32) async throws {
        try await Cluster.run(members: 3) { cluster, _ in
            try await cluster.command("transfer-leadership n0")
            try await Swiftwater.withClient(endpoints: cluster.endpoints, options: Cluster.patient) { client in
                // More writes at once than a session's window holds.
                let count = 300
                async let seen = client.changes(of: "tally", from: 1).prefix(count).all()
                let lengths = try await withThrowingTaskGroup(of: Int.self) { group in
                    for _ in 0..<count { group.addTask { try await client.append(bytes: [1], to: "tally") } }
                    return try await group.reduce(into: [Int]()) { lengths, length in
                        lengths.append(length)
                        if lengths.count == 50 { cluster.signal(0, signal) }
                    }
                }
                #expect(lengths.sorted() == Array(1...count))
                #expect(try await client.length(of: "tally") == count)
                #expect(try await seen.map { Int($0.entry?.version ?? 0) } == Array(1...count))
            }
        }
    }

    @Test("A write whose answer is lost is repeated, and gets its first answer")
    func lostAnswer() async throws {
        try await Cluster.run { cluster, _ in
            try await cluster.relayed(detour: true) { relay, client in
                relay.loseAnswers()
                let revision = try await client.set("k", to: "mine", if: .absent("k"))
                #expect(revision != nil)
                #expect(relay.hasLostAnswers)
            }
        }
    }

    enum Ending: CaseIterable { case timeout, cancellation, sessionExpiry }

    @Test("A write that was sent and never answered has an unknown outcome", arguments: Ending.allCases)
    func unknownOutcome(ending: Ending) async throws {
        try await Cluster.run { cluster, direct in
            try await cluster.relayed(detour: false, options: .init(timeout: .seconds(ending == .timeout ? 5 : 60))) { relay, client in
                relay.loseAnswers()
                let write = Task { try await client.set("k", to: "v") }
                try await until { try await direct.get("k") != nil }
                if ending == .cancellation { write.cancel() }
                if ending == .sessionExpiry {
                    try await cluster.wipe()
                    relay.loseAnswers(after: .max)
                }
                await expect(.outcomeUnknown) { try await write.value }
            }
        }
    }

    @Test("A write that was never sent is known not to be applied, and the error names the member")
    func neverSent() async throws {
        try await Cluster.run { cluster, _ in
            try await Swiftwater.withClient(endpoints: cluster.endpoints, options: .init(timeout: .seconds(3))) { client in
                try await client.set("k", to: "v")
                try await cluster.kill(0)
                let error = await #expect(throws: SwiftwaterError.self) { try await client.get("k") }
                #expect(error?.message.contains(cluster.endpoints[0]) == true)
                await expect(.unavailable) { try await client.set("k", to: "v") }
            }
        }
    }

    @Test("An expired session is replaced")
    func expiredSession() async throws {
        try await Cluster.run { cluster, client in
            try await client.set("k", to: ["old"])
            try await cluster.wipe()
            #expect(try await client.get("k") == nil)
            #expect(try await client.append(item: "new", to: "k") == 1)
        }
    }
}
