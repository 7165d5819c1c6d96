import Foundation
import SwiftwaterClient
import Testing

private let bigKeys = (10..<26).map { Key("big/\($0)") }
private let bigWrites = bigKeys.map { Transaction.Operation.set($0, to: .data(Data(count: 256 << 10))) }

extension Library {
    @Test("A watch that breaks within a revision delivers that revision whole and once")
    func brokenWatch() async throws {
        try await Cluster.run { cluster, direct in
            let first = try await direct.set("big/first", to: "1")
            try await cluster.relayed(detour: true) { relay, client in
                let batches = client.changeBatches(of: .prefix("big/"), from: first, withPrevious: true).makeAsyncIterator()
                #expect(try await batches.next()?.map(\.key) == ["big/first"])
                relay.loseAnswers(after: 2 << 20)
                try await direct.transact(then: bigWrites)
                let start = ContinuousClock.now
                #expect(try await batches.next()?.map(\.key) == bigKeys)
                #expect(.now - start < .seconds(25), "pings find a dead connection before the watch's 30 seconds of silence do")
                #expect(relay.hasLostAnswers)
                try await direct.delete("big/first")
                let deletion = try #require(await batches.next()?.first)
                #expect(deletion.entry == nil && deletion.previous == "1")
            }
        }
    }

    @Test("A range that breaks halfway continues at the same revision")
    func brokenRange() async throws {
        try await Cluster.run { cluster, direct in
            try await direct.transact(then: bigWrites)
            try await cluster.relayed(detour: true) { relay, client in
                relay.loseAnswers(after: 2 << 20)
                var keys: [Key] = []
                for try await entry in client.entries(in: .prefix("big/")) {
                    if keys.isEmpty { try await direct.transact(then: [.delete(.prefix("big/"))]) }
                    keys.append(entry.key)
                }
                #expect(keys == bigKeys && relay.hasLostAnswers)
            }
        }
    }

    @Test("Compaction ends a watch with an error, while follow reads again")
    func compaction() async throws {
        try await Cluster.run { cluster, direct in
            try await cluster.relayed(detour: false) { relay, client in
                let listings = client.follow("k").makeAsyncIterator()
                #expect(try await listings.next()?.entries == [])
                relay.loseAnswers()
                let first = try await direct.set("k", to: "1")
                try await cluster.command("compact \(direct.set("k", to: "2"))")
                await expect(.outOfRange) { try await direct.changes(of: "k", from: first).all() }
                try await cluster.kill(0)
                relay.loseAnswers(after: .max)
                try cluster.start(0)
                while try await listings.next()?.entries.first?.value != "2" {}
            }
        }
    }

    @Test("Cancellation and the client's end each end a watch with an error")
    func endings() async throws {
        try await Cluster.run { cluster, direct in
            let cancelled = Task { try await direct.changes(of: "k").all() }
            let revision = try await direct.set("k", to: "v")
            cancelled.cancel()
            await #expect(throws: CancellationError.self) { try await cancelled.value }

            let client = try Swiftwater(endpoints: cluster.endpoints)
            let running = Task { try await client.run() }
            let changes = client.changes(of: "k", from: revision).makeAsyncIterator()
            #expect(try await changes.next()?.revision == revision)
            running.cancel()
            try await running.value
            await expect(.stopped) { try await changes.next() }
            await expect(.stopped) { try await client.set("k", to: "w") }
        }
    }

    @Test("A slow loop over follow skips to the newest state")
    func slowFollower() async throws {
        try await Cluster.run { _, client in
            let listings = client.follow("k").makeAsyncIterator()
            #expect(try await listings.next()?.entries == [])
            // Each turn makes two states and takes one, so a feed that kept them all would never catch up.
            try await until {
                try await client.set("k", to: "skipped")
                let newest = try await client.set("k", to: "newest")
                try await Task.sleep(for: .milliseconds(100))
                return try await listings.next()?.revision == newest
            }
        }
    }
}
