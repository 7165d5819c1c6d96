import Foundation
import SwiftwaterClient
import Testing

extension Library {
    @Test("Data, lists and their past come back as they were written")
    func values() async throws {
        try await Cluster.run { _, client in
            let key = Key([0, 255])
            var written: [(Revision, Value)] = []
            for value: Value in ["", [], [""], "a\r\nb", .data(Data([255, 0]))] {
                written.append((try await client.set(key, to: value), value))
            }
            for (revision, value) in written { #expect(try await client.get(key, at: revision)?.value == value) }
            let entry = try #require(await client.get(key, consistency: .lease))
            #expect((entry.created, entry.revision, entry.version) == (written[0].0, written[4].0, 5))
            #expect(entry.value.string == nil)
            #expect(try await client.append(bytes: [7], to: key) == 3)
            #expect(try await client.length(of: key) == 3)
            await expect(.failedPrecondition) { try await client.append(item: "x", to: key) }
            #expect(try await client.delete(key) == .data(Data([255, 0, 7])))
            #expect(try await client.delete(key) == nil)
            #expect(try await client.get(key) == nil)
            await expect(.invalidArgument) { try await client.get("") }
            await expect(.outOfRange) { try await client.get(key, at: 1000) }
            for size in [2 << 20, 6 << 20] { await expect(.resourceExhausted) { try await client.set(key, to: .data(Data(count: size))) } }
        }
    }

    @Test("A counter has 64 bits, gets an expiry only when it is created, and counts in transactions")
    func counters() async throws {
        try await Cluster.run { _, client in
            #expect(try await client.increment("hits", ttl: .seconds(600)) == 1)
            let lease = try #require(await client.get("hits")?.lease)
            #expect(try await client.increment("hits", by: -3, ttl: .seconds(5)) == -2)
            let outcome = try await client.transact(then: [.increment("hits", by: 7), .increment("most", by: .max)])
            #expect(outcome.results == [.incremented(to: 5), .incremented(to: .max)])
            await expect(.failedPrecondition) { try await client.transact(then: [.increment("hits"), .increment("most")]) }
            await expect(.invalidArgument) { try await client.transact(then: [.increment("")]) }
            await expect(.invalidArgument) { try await client.increment("new", ttl: .zero) }
            let entries = try await client.list(.prefix("")).entries
            #expect(entries.map(\.value) == ["5", "\(Int64.max)"])
            #expect(entries.map(\.lease) == [lease, nil])
        }
    }

    @Test("Ranges select keys by prefix, span and revision")
    func ranges() async throws {
        try await Cluster.run { _, client in
            let full = try await client.transact(then: ["b/2", "a", "b/1", "c"].map { .set($0, to: "of \($0)") }).revision
            #expect(try await client.keys(in: .span("a", before: "c")).all() == ["a", "b/1", "b/2"])
            #expect(try await client.transact(then: [.delete(.prefix("b/"))]).results == [.deleted(count: 2)])
            #expect(try await client.entries(in: .prefix("b/"), at: full).all().map(\.value) == ["of b/1", "of b/2"])
            #expect(try await client.count(.prefix("")) == 2)
            #expect(try await client.count(.prefix(""), at: full) == 4)
            #expect(try await client.list(.prefix("b/")).revision == full + 1)
        }
    }

    @Test("A deletion refuses an empty prefix or bound, also in a nested transaction")
    func emptyDeletions() async throws {
        try await Cluster.run { _, client in
            try await client.transact(then: ["a", "b", "c"].map { .set($0, to: "of \($0)") })
            let mistakes: [Transaction.Operation] = [
                .delete(.prefix("")), .delete(.span("a", before: "")), .delete(.span("", before: "z")), .delete(from: ""),
                .delete(before: ""), .transact(if: [], then: [], else: [.delete(.prefix(""))]),
            ]
            for mistake in mistakes { await expect(.invalidArgument) { try await client.transact(then: [mistake]) } }
            let results = try await client.transact(then: [.delete(from: "c"), .delete(before: "b"), .deleteAll]).results
            #expect(results == [.deleted(count: 1), .deleted(count: 1), .deleted(count: 1)])
        }
    }

    @Test("Conditions choose the branch of a transaction")
    func conditions() async throws {
        try await Cluster.run { _, client in
            #expect(try await client.set("k", to: "1", if: .absent("k")) != nil)
            #expect(try await client.set("k", to: "2", if: .absent("k")) == nil)
            let first = try #require(await client.get("k"))
            #expect(try await client.set("k", to: "3", if: .unchanged(first)) != nil)
            let stale = try await client.transact(if: [.unchanged(first)], then: [.delete("k")], else: [.get("k")])
            let stored = try await client.list("k").entries
            #expect(!stale.succeeded && stale.results == [.got(stored)])
            let truths: [Condition] = [
                .value(of: "k", .differsFrom, "1"), .version(of: "k", .isLessThan, 3), .revision(of: "k", .isGreaterThan, first.revision),
                .lease(of: "k", .equals, nil),
            ]
            try await client.transact(then: [.transact(if: truths, then: [.append(item: "held", to: "log")])])
            #expect(try await client.get("log")?.value == ["held"])
        }
    }

    @Test("An answer may be larger than gRPC's default limit of 4 MiB")
    func largeAnswer() async throws {
        try await Cluster.run { _, client in
            try await client.set("big", to: .data(Data(count: 1 << 20)))
            #expect(try await client.transact(then: Array(repeating: .get("big"), count: 6)).results.count == 6)
        }
    }

    @Test(
        "A malformed endpoint is refused",
        arguments: ["", "host", "host:0", "host:70000", "::1:7401", "a b:1", "https://a:1", "http://a:1/b"])
    func endpoints(endpoint: String) async throws {
        _ = try Swiftwater(endpoints: ["[::1]:7401", "n-1.example.com:7401", "HTTP://127.0.0.1:7401/"])
        await expect(.invalidArgument) { try Swiftwater(endpoints: [endpoint]) }
    }
}
