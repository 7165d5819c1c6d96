import Foundation
import SwiftwaterClient
import Testing

extension Library {
    @Test("A kept lease outlives its time to live and the leader, and ends with its body")
    func keptLease() async throws {
        try await Cluster.run(members: 3) { cluster, client in
            try await cluster.command("transfer-leadership n0")
            let lease = try await client.withLease(ttl: .seconds(6)) { lease in
                try await client.set("kept", to: "", expires: .with(lease))
                try await cluster.kill(0)
                try await client.set("clock", to: "", expires: .after(.seconds(7)))
                try await until { try await client.get("clock") == nil }
                #expect(try await client.get("kept")?.lease == lease)
                #expect(try await client.renew(lease))
                #expect(try await client.timeLeft(of: lease) != nil)
                return lease
            }
            #expect(try await client.get("kept") == nil)
            #expect(try await !client.renew(lease))
            #expect(try await client.timeLeft(of: lease) == nil)
            await expect(.notFound) { try await client.set("kept", to: "", expires: .with(lease)) }
            await expect(.invalidArgument) { try await client.set("kept", to: "", expires: .after(.zero)) }
        }
    }

    @Test("A lease is lost when it is revoked, and when no member answers")
    func lostLease() async throws {
        try await Cluster.run { cluster, client in
            for isRevoked in [true, false] {
                await expect(.lost) {
                    try await client.withLease(ttl: .seconds(2)) { lease in
                        if isRevoked { try await client.revoke(lease) } else { cluster.signal(0, SIGSTOP) }
                        try await waitForCancellation()
                    }
                }
            }
        }
    }

    @Test("Holders of a lock never overlap, and their tokens grow")
    func exclusion() async throws {
        try await Cluster.run { _, client in
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<8 {
                    group.addTask {
                        try await client.withLock("door") { lock in
                            for _ in 0..<3 { try await client.append(item: "\(lock.token)", to: "visits") }
                        }
                    }
                }
            }
            let visits = try #require(await client.get("visits")?.value.items)
            let tokens = visits.compactMap { Int($0) }
            #expect(tokens == tokens.sorted() && Set(tokens).count == 8)
            #expect(try await client.count(.prefix("door/")) == 0)
        }
    }

    @Test("A leader whose key is deleted is cancelled and fenced; a cancelled leader resigns")
    func election() async throws {
        try await Cluster.run { _, client in
            let (locks, won) = AsyncStream<HeldLock>.makeStream()
            func campaign(_ name: Value) -> Task<Void, any Error> {
                Task {
                    try await client.withLock("office", value: name, ttl: .seconds(600)) {
                        won.yield($0)
                        try await waitForCancellation()
                    }
                }
            }
            let ann = campaign("ann")
            let lock = try #require(await locks.first { _ in true })
            let leaders = client.holders(of: "office").makeAsyncIterator()
            #expect(try await leaders.next()??.value == "ann")
            let bob = campaign("bob")
            try await until { try await client.count(.prefix("office/")) == 2 }
            #expect(!lock.isLost)
            #expect(try await client.set("order", to: "1", if: .held(lock)) != nil)
            try await client.delete(lock.key)
            await expect(.lost) { try await ann.value }
            #expect(lock.isLost)
            #expect(try await client.set("order", to: "2", if: .held(lock)) == nil)
            #expect(try await leaders.next()??.value == "bob")
            bob.cancel()
            #expect(try await leaders.next() == .some(nil))
        }
    }

    @Test("An observer finds the oldest key while others leave, return and change")
    func observer() async throws {
        try await Cluster.run { _, client in
            for name in ["c", "b", "a"] { try await client.set("office/\(name)", to: Value(name)) }
            let leaders = client.holders(of: "office").makeAsyncIterator()
            #expect(try await leaders.next()??.value == "c")
            try await client.delete("office/b")
            for _ in 0..<5 {
                try await client.set("office/d", to: "d")
                try await client.delete("office/d")
            }
            try await client.set("office/b", to: "b again")
            try await client.set("office/a", to: "a changed")
            let steps: [(Transaction.Operation, Value?)] = [
                (.set("office/c", to: "c changed"), "c changed"), (.delete("office/c"), "a changed"), (.delete("office/a"), "b again"),
                (.delete("office/b"), nil),
            ]
            for (step, leader) in steps {
                try await client.transact(then: [step])
                #expect(try await leaders.next()??.value == leader)
            }
        }
    }

    @Test("A holder learns of a deletion that was compacted before its watch saw it")
    func compactedHolder() async throws {
        try await Cluster.run { cluster, direct in
            try await cluster.relayed(detour: true) { relay, client in
                await expect(.lost) {
                    try await client.withLock("door", ttl: .seconds(600)) { lock in
                        relay.loseAnswers()
                        try await direct.set("other", to: "1")
                        try await direct.delete(lock.key)
                        try await cluster.command("compact \(try await direct.set("other", to: "2"))")
                        try await waitForCancellation()
                    }
                }
            }
        }
    }

    @Test("A holder that never yields reads that its time to live has passed, and its next write is not sent")
    func busyHolder() async throws {
        try await Cluster.run { cluster, client in
            await expect(.lost) {
                try await client.withLock("door", ttl: .seconds(2)) { lock in
                    cluster.signal(0, SIGSTOP)
                    while !lock.isLost {}
                    cluster.signal(0, SIGCONT)
                    await #expect(throws: CancellationError.self) { try await client.set("late", to: "") }
                }
            }
            let late = try await client.get("late")
            #expect(late == nil)
        }
    }
}
