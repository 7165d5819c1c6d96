import Base
import Testing

@testable import Keyspace

@Suite struct IncrementTests {
    private func store() throws -> Keyspace {
        var space = Keyspace()
        let raise = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: FeatureLevel.newest.encode())
        _ = try space.apply(raise, wantsResult: false)
        return space
    }

    @Test(
        "The encoding of what version 7 adds, byte for byte",
        arguments: [
            (.single(.increment(KeyIncrement("k"))), "20 01 20 016b 02 00 00 00"),
            (.single(.increment(KeyIncrement("k", by: -2, ttlMs: 1_000))), "20 01 20 016b 03 01 e807 00 00"),
            (.transaction([.ping, .increment(KeyIncrement("k", within: (.min + 1)...(.max - 2)))]), "20 02 02 08 20 016b 02 00 01 02"),
        ] as [(Command, String)])
    func encoding(command: Command, bytes: String) throws {
        #expect(command.encode() == hex(bytes))
        #expect(Command.neededVersion(hex(bytes)) == 7 && Command.allowingVersion(of: hex(bytes)) == 8)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 7) == command)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7, allowance: 9), version: 8) == command)
        #expect(throws: Command.Failure.unknownForm(32)) { try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 5) }
        #expect(throws: Command.Failure.unknownOperation(32)) { try Command(decoding: hex(String(bytes.dropFirst(3))), version: 1) }
        for version: UInt64 in [7, 8] { #expect(Entry.neededLevel(.command, version: version) == 22) }
    }

    @Test("Any amount, bounds and result survive their encodings", arguments: [.min, -1, 0, 1, 1 << 53, .max] as [Int64])
    func extremes(number: Int64) throws {
        let command = Command.single(.increment(KeyIncrement("k", by: number, within: number...number)))
        #expect(try Command(decoding: Command.fold(command.encode(), awaited: 0), version: 7) == command)
        let failures = [OperationFailure.Reason.notCounter("k"), .counterOutOfBounds("k")].map {
            OperationFailure(operation: 1, reason: $0)
        }
        for result in [.single(.incremented(number))] + failures.map(Outcome.Result.failed) {
            let outcome = Outcome(revision: 3, result: result)
            #expect(try Outcome(decoding: outcome.encode()) == outcome)
        }
    }

    @Test(
        "A counter is decimal text, and starts at 0",
        arguments: [(nil, 5, 5), ("7", -9, -2), ("-007", 1, -6), ("9223372036854775806", 1, .max), ("-1", .min + 1, .min), (nil, 0, 0)]
            as [(Bytes?, Int64, Int64)])
    func sums(stored: Bytes?, amount: Int64, sum: Int64) throws {
        var space = try store()
        if let stored { try space.run(.set(key: "k", value: .data(stored))) }
        #expect(try space.run(.increment(KeyIncrement("k", by: amount))).result == .single(.incremented(sum)))
        #expect(space.entry(of: "k")?.value == .data(Bytes(utf8: "\(sum)")))
    }

    @Test(
        "Any other value is refused, and the whole transaction with it",
        arguments: ["", "+1", " 1", "1\n", "1.0", "1e3", "0x1", "-", "９", "9223372036854775808", [0xff]].map(Value.data) + [.list(["1"])])
    func refusals(value: Value) throws {
        var space = try store()
        try space.run(.set(key: "k", value: value))
        let failure = try space.failure(.transaction([.increment(KeyIncrement("a")), .increment(KeyIncrement("k"))]))
        #expect(failure == OperationFailure(operation: 1, reason: .notCounter("k")))
        #expect(space.entry(of: "a") == nil && space.entry(of: "k")?.value == value)
    }

    @Test(
        "A sum beyond 64 bits or the request's bounds is not written",
        arguments: [
            KeyIncrement("k", by: .max), KeyIncrement("k", within: 0...5), KeyIncrement("k", by: -6, within: 0...9),
            KeyIncrement("new", by: -1, within: 0...9),
        ])
    func bounds(increment: KeyIncrement) throws {
        var space = try store()
        let revision = try space.run(.set(key: "k", value: .data("5"))).revision
        #expect(try space.failure(.single(.increment(increment)))?.reason == .counterOutOfBounds(increment.key))
        #expect(space.revision == revision && space.entry(of: "k")?.value == .data("5") && space.entry(of: "new") == nil)
    }

    @Test("Only the increment that creates a key gives it an expiry, also within one transaction")
    func expiry() throws {
        var space = try store()
        try space.run(.increment(KeyIncrement("lasting")))
        let steps = [("lasting", 1_000), ("a", 5_000), ("a", 9_000), ("b", 7_000)] as [(Bytes, UInt64)]
        let outcome = try space.run(.transaction(Transaction(steps.map { .increment(KeyIncrement($0, ttlMs: $1)) })))
        #expect(outcome.result == .transaction([2, 1, 2, 1].map(OperationResult.incremented)))
        try space.run(.increment(KeyIncrement("a")))
        let leases = (["lasting", "a", "b"] as [Bytes]).map { space.entry(of: $0)?.lease ?? .max }
        #expect(leases[0] == 0 && space.timeToLive(of: leases[1]) == 5_000 && space.timeToLive(of: leases[2]) == 7_000)
        try space.run(.revoke(id: leases[1]))
        #expect(try space.run(.increment(KeyIncrement("a"))).result == .single(.incremented(1)))
    }

    @Test("A counter whose lease has ended starts again, although its key is not deleted yet")
    func endedLease() throws {
        var space = try store()
        try space.run(.increment(KeyIncrement("k", by: 9, ttlMs: 1_000)))
        let lease = try #require(space.entry(of: "k")?.lease)
        space.contents.leases.set(lease, LeaseTable.Terms(ttlMs: 1_000, isOwn: true, isOver: true))
        #expect(try space.run(.increment(KeyIncrement("k", ttlMs: 2_000))).result == .single(.incremented(1)))
        #expect(space.timeToLive(of: space.entry(of: "k")?.lease ?? 0) == 2_000)
    }

    @Test("An increment needs the rights to read and to write its key")
    func rights() {
        var needed: Set<Right> = []
        _ = Command.single(.increment(KeyIncrement("k"))).allRights { needed.insert($0).inserted }
        #expect(needed == [.read(.key("k")), .write(.key("k"))])
    }
}
