import Base
import Testing

@testable import Keyspace

@Suite struct NamedLeaseTests {
    private static func set(_ lease: KeyLease, key: Bytes = "k") -> Operation { .setLeased(key: key, value: .data("v"), lease: lease) }

    private func store() throws -> Keyspace {
        var space = Keyspace()
        let raise = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: FeatureLevel.newest.encode())
        _ = try space.apply(raise, wantsResult: false)
        return space
    }

    @Test(
        "The encoding of what version 10 adds, byte for byte",
        arguments: [
            (.single(set(.named(id: 7, ttlMs: 1_000))), "28 01 28 07 e807 016b 00 0176"),
            (.single(set(.kept(ifMissing: nil))), "28 01 29 00 016b 00 0176"),
            (.single(set(.kept(ifMissing: .granted(id: 7)))), "28 01 29 01 07 016b 00 0176"),
            (
                .transaction([.increment(KeyIncrement("k")), set(.kept(ifMissing: .own(ttlMs: 1_000)))]),
                "28 02 02 20 016b 02 00 00 00 29 02 e807 016b 00 0176"
            ),
        ] as [(Command, String)])
    func encoding(command: Command, bytes: String) throws {
        #expect(command.encode() == hex(bytes))
        #expect(Command.neededVersion(hex(bytes)) == 10 && Command.allowingVersion(of: hex(bytes)) == 11)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 10) == command)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7, allowance: 9), version: 11) == command)
        #expect(throws: Command.Failure.unknownForm(40)) { try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 7) }
        #expect(throws: Command.Failure.self) { try Command(decoding: hex("00 20" + bytes.dropFirst(2)), version: 7) }
        for version: UInt64 in [10, 11] { #expect(Entry.neededLevel(.command, version: version) == 23) }
    }

    @Test("A named lease is granted once, and ends with its key")
    func named() throws {
        var space = try store()
        try space.run(Self.set(.named(id: 7, ttlMs: 5_000)))
        #expect(space.entry(of: "k")?.lease == 7 && space.timeToLive(of: 7) == 5_000 && !space.isShared(lease: 7))
        #expect(try space.failure(.single(Self.set(.named(id: 7, ttlMs: 1_000), key: "other")))?.reason == .leaseExists(7))
        try space.run(.delete(key: "k"))
        #expect(space.leaseCount == 0)
    }

    @Test("A transaction that fails leaves no named lease")
    func undone() throws {
        var space = try store()
        let command = Command.transaction([Self.set(.named(id: 7, ttlMs: 5_000)), .appendItem(key: "k", item: "x")])
        #expect(try space.failure(command) != nil)
        #expect(space.leaseCount == 0 && space.entry(of: "k") == nil)
    }

    @Test("Only the set that creates a key chooses its lease, also within one transaction")
    func kept() throws {
        var space = try store()
        let keeping = [5_000, 9_000].map { Self.set(.kept(ifMissing: .own(ttlMs: $0))) }
        try space.run(.transact(Transaction(keeping)))
        let lease = try #require(space.entry(of: "k")?.lease)
        try space.run(Self.set(.kept(ifMissing: .granted(id: 99))))
        #expect(space.entry(of: "k")?.lease == lease && space.timeToLive(of: lease) == 5_000 && space.leaseCount == 1)

        try space.run(.transact(Transaction([.delete(key: "k"), Self.set(.kept(ifMissing: nil)), keeping[1]])))
        #expect(space.entry(of: "k")?.lease == 0 && space.leaseCount == 0)
        #expect(try space.failure(.single(Self.set(.kept(ifMissing: .granted(id: 99)), key: "new")))?.reason == .leaseUnknown(99))
    }

    @Test("A set that may attach its key to a granted lease needs the right to that lease")
    func rights() {
        #expect(!Command.single(Self.set(.kept(ifMissing: .granted(id: 7)))).allRights { $0 != .writeLease(7) })
        #expect(Command.single(Self.set(.named(id: 7, ttlMs: 1_000))).allRights { $0 == .write(.key("k")) })
    }
}
