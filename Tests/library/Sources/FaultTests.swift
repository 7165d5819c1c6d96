import SwiftwaterClient
import Testing

// Tests/python/clients/test_rules_swift.py runs the scenarios that all clients share.
extension Library {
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

    @Test("A write that is cancelled after it was sent has an unknown outcome")
    func cancelledWrite() async throws {
        try await Cluster.run { cluster, direct in
            try await cluster.relayed(detour: false) { relay, client in
                relay.loseAnswers()
                let write = Task { try await client.set("k", to: "v") }
                try await until { try await direct.get("k") != nil }
                write.cancel()
                await expect(.outcomeUnknown) { try await write.value }
            }
        }
    }
}
