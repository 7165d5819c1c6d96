import Base
import Testing

@testable import Keyspace

extension Keyspace {
    /// One whose log has risen to the newest level.
    fileprivate static func newest(upTo level: FeatureLevel = .newest) throws -> Keyspace {
        var space = Keyspace()
        _ = try space.apply(
            Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: level.encode()), wantsResult: false)
        return space
    }

    @discardableResult
    mutating func run(_ change: LeaseChange) throws -> Outcome {
        try apply(Entry(term: 1, index: appliedIndex.next, kind: .lease, timeMs: 1, data: change.encode()), wantsResult: true)
    }

    /// Grants one for ten seconds and gives back its id.
    fileprivate mutating func grant(_ id: UInt64 = 0) throws -> UInt64 {
        guard case .lease(let lease) = try run(.grant(id: id, ttlMs: 10_000)).result else {
            Issue.record("a lease was not granted")
            return 0
        }
        #expect(lease.ttlMs == 10_000)
        return lease.id
    }

    fileprivate mutating func set(_ key: Bytes, _ lease: KeyLease) throws -> Outcome {
        try run(.setLeased(key: key, value: .data("v"), lease: lease))
    }

    fileprivate borrowing func keys(of lease: UInt64) -> [Bytes] { contents.leases.keys(of: lease, most: .max) }
}

@Suite struct LeaseTests {
    @Test(
        "the encoding of what version 4 adds, byte for byte",
        arguments: [
            (.single(.setLeased(key: "k", value: .data("v"), lease: .granted(id: 300))), "10 01 10 ac02 016b 00 0176"),
            (.single(.setLeased(key: "k", value: .data("v"), lease: .own(ttlMs: 1_000))), "10 01 11 e807 016b 00 0176"),
            (.transaction([.ping, .setLeased(key: "k", value: .data(""), lease: .granted(id: 1))]), "10 02 02 08 10 01 016b 00 00"),
        ] as [(Command, String)])
    func golden(command: Command, bytes: String) throws {
        #expect(command.encode(headroom: 0) == hex(bytes))
        #expect(Command.neededVersion(command.encode()) == 4)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 4) == command)
        #expect(throws: Command.Failure.unknownForm(16)) { try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 3) }
    }

    @Test("the data of a lease's entry is read back, and any other bytes are refused")
    func changes() throws {
        let samples: [(LeaseChange, String)] = [
            (.grant(id: 0, ttlMs: 1_000), "01 00 e807"), (.revoke(id: 300), "02 ac02"), (.end([1, 300]), "03 02 01 ac02"),
        ]
        for (change, bytes) in samples {
            #expect(change.encode(headroom: 0) == hex(bytes))
            #expect(try LeaseChange(decoding: hex(bytes), version: 1) == change)
            #expect(throws: Command.Failure.self) { try LeaseChange(decoding: hex(bytes + "00"), version: 1) }
            #expect(throws: Command.Failure.self) { try LeaseChange(decoding: hex(bytes), version: 2) }
        }
        for ttlMs in [0, 999, Lease.etcdTimesToLive.upperBound + 1, .max] {
            #expect(throws: Command.Failure.unknownTimeToLive(ttlMs)) {
                try LeaseChange(decoding: LeaseChange.grant(id: 1, ttlMs: ttlMs).encode(), version: 1)
            }
        }
        let many = LeaseChange.end(Array(1...UInt64(LeaseChange.mostEnded) + 1))
        #expect(throws: Command.Failure.self) { try LeaseChange(decoding: many.encode(), version: 1) }
    }

    @Test("a lease's keys go with it, in one revision that watchers hear of")
    func revoke() throws {
        var space = try Keyspace.newest()
        let lease = try space.grant()
        #expect(lease == 2)
        for key in ["a", "b", "c"] as [Bytes] { _ = try space.set(key, .granted(id: lease)) }
        try space.run(.set(key: "b2", value: .data("stays")))
        let before = space.revision
        for get in [Operation.get(key: "c"), .past(before, .get(key: "c"))] {
            let expected = OperationResult.value(.data("v"), revision: before - 1, created: before - 1, version: 1, lease: lease)
            #expect(try space.read(get) == expected, "a get tells the key's lease")
        }
        var cursor = space.present
        #expect(try space.run(.revoke(id: lease)) == Outcome(revision: before + 1, result: .none))
        #expect(space.count == 1 && space.leaseCount == 0 && space.contents.leases.attached.count == 0)
        var gone: [Bytes] = []
        space.forEachChange(after: &cursor) { key, position in
            let change = space.change(at: position, withBefore: true)
            #expect(change?.now == nil && change?.before?.lease == lease && change?.revision == before + 1)
            gone.append(Bytes(copying: key))
            return true
        }
        #expect(gone == ["a", "b", "c"])
        #expect(try space.run(.revoke(id: lease)).result == .failed(OperationFailure(operation: 0, reason: .leaseUnknown(lease))))
        #expect(try space.run(.end([lease])) == Outcome(revision: before + 1, result: .none))
    }

    @Test("an id can be chosen once; a key comes to a lease only while there is one")
    func ids() throws {
        var space = try Keyspace.newest()
        #expect(try space.grant(77) == 77)
        #expect(
            try space.run(.grant(id: 77, ttlMs: 5_000)).result == .failed(OperationFailure(operation: 0, reason: .leaseExists(77))))
        #expect(try space.set("k", .granted(id: 78)).result == .failed(OperationFailure(operation: 0, reason: .leaseUnknown(78))))
        #expect(space.count == 0)
        // One that was chosen is in the way of an entry's own index.
        let next = space.appliedIndex.next.next.rawValue
        #expect(try space.grant(next) == next)
        let other = try space.grant()
        #expect(other != next && space.timeToLive(of: other) == 10_000)
    }

    @Test("a key leaves its lease when it is set without it or deleted, not when it is appended to")
    func detaching() throws {
        var space = try Keyspace.newest()
        let (one, other) = (try space.grant(), try space.grant())
        for key in ["a", "b", "c", "d", "e"] as [Bytes] { _ = try space.set(key, .granted(id: one)) }
        try space.run(.set(key: "a", value: .data("x")))
        try space.run(.set(key: "b", value: .list(["x"])))
        try space.run(.append(key: "c", suffix: "x"))
        try space.run(.delete(key: "d"))
        _ = try space.set("e", .granted(id: other))
        #expect(space.keys(of: one) == ["c"] && space.keys(of: other) == ["e"])
        #expect(space.entry(for: "c")?.lease == one && space.entry(for: "a")?.lease == 0)
        #expect(
            try space.run(.transaction(Transaction(if: [Condition(.key("e"), .equal, .lease(other))], [.ping]))).result
                == .transaction([.pong]))
        try space.run(.end([one, other]))
        #expect(space.frozen().allEntries.map(\.key) == ["a", "b"])
    }

    @Test("a lease that a write makes for its key ends with the key")
    func ownLeases() throws {
        var space = try Keyspace.newest()
        for _ in 0..<3 { _ = try space.set("k", .own(ttlMs: 2_000)) }
        #expect(space.leaseCount == 1 && space.entry(for: "k")?.lease == space.appliedIndex.rawValue)
        #expect(space.touchedLeases.contains(space.appliedIndex.rawValue))
        try space.run(.set(key: "k", value: .data("for good")))
        #expect(space.leaseCount == 0)
        // Several in one transaction have an id each.
        let sets = (1...3).map {
            Operation.setLeased(key: ["a", "b", "c"][$0 - 1], value: .data("v"), lease: .own(ttlMs: UInt64($0) * 1_000))
        }
        try space.run(.transaction(Transaction(sets + [.delete(key: "b")])))
        #expect(space.leaseCount == 2)
        let lease = try #require(space.entry(for: "c")?.lease)
        #expect(space.timeToLive(of: lease) == 3_000)
        // One that fails leaves none behind, and takes none away.
        try space.run(.transaction(Transaction(sets + [.appendItem(key: "a", item: "no list")])))
        #expect(space.leaseCount == 2 && space.entry(for: "c")?.lease == lease)
    }

    @Test("before level 18 a lease with many keys ends in several entries, and is of no use from the first on")
    func manyKeys() throws {
        var space = try Keyspace.newest(upTo: .lastAutomatic)
        let (large, small) = (try space.grant(), try space.grant())
        for number in 0..<2 * LeaseChange.mostKeys + 5 { _ = try space.set(Bytes(utf8: "\(number)"), .granted(id: large)) }
        _ = try space.set("small", .granted(id: small))
        try space.run(.end([large, small]))
        #expect(space.count == LeaseChange.mostKeys + 6 && space.timeToLive(of: large) == 0 && space.timeToLive(of: small) == 0)
        #expect(try space.set("new", .granted(id: large)).result == .failed(OperationFailure(operation: 0, reason: .leaseUnknown(large))))
        #expect(space.frozen().leases(after: 0, most: 9) == [])
        try space.run(.end([large, small]))
        #expect(space.count == 6)
        try space.run(.end([large, small]))
        #expect(space.count == 0 && space.leaseCount == 0)
    }

    /// Anything that touches leases.
    private func step(_ space: inout Keyspace, _ samples: inout Samples, _ ids: inout [UInt64]) throws -> Outcome {
        let id = samples.number(8) == 0 ? 1 << 40 : ids.isEmpty ? 1 : ids[Int(samples.number(UInt64(ids.count)))]
        switch samples.number(12) {
        case 0:
            let outcome = try space.run(.grant(id: samples.number(2) * samples.number(50), ttlMs: 1_000 + samples.number(9_000)))
            if case .lease(let lease) = outcome.result { ids.append(lease.id) }
            return outcome
        case 1: return try space.run(.revoke(id: id))
        case 2: return try space.run(.end([id, ids.last ?? 0]))
        case 3, 4: return try space.set(samples.key(), .own(ttlMs: 1_000 + samples.number(100)))
        case 5:
            let sets = (0..<3).map { _ in
                Operation.setLeased(
                    key: samples.key(), value: samples.value(), lease: samples.number(2) == 0 ? .granted(id: id) : .own(ttlMs: 5_000))
            }
            return try space.run(.transaction(Transaction(sets + [samples.operation()])))
        case 6...8: return try space.set(samples.key(), .granted(id: id))
        default: return try space.run(samples.command())
        }
    }

    @Test(
        "a transaction moves a key's own lease to another key, and the snapshot can be read",
        arguments: [.successions, FeatureLevel.newest])
    func renames(level: FeatureLevel) throws {
        var space = try Keyspace.newest()
        space.contents.featureLevel = level
        _ = try space.set("a", .own(ttlMs: 5_000))
        let lease = try #require(space.frozen().allEntries.first).lease
        let rename = Transaction([.delete(key: "a"), .setLeased(key: "b", value: .data("v"), lease: .granted(id: lease))])
        _ = space.contents.apply(.transaction(rename), tellsHistory: true, wantsResult: false)
        let restored = try Restored(joined(space.frozen().chunks())).contents
        #expect(restored.leases.keys(of: lease, most: .max) == ["b"])
        #expect(restored.leases.isAlive(lease) == (level >= .boundedPast))
        try space.run(.delete(key: "b"))
        #expect(space.leaseCount == 0)
    }

    @Test(
        "what keys say of their leases is what leases say of their keys; digests and snapshots agree",
        arguments: 1...10 as ClosedRange<UInt64>)
    func agree(seed: UInt64) throws {
        var space = try Keyspace.newest()
        space.startDigest()
        var samples = Samples(seed: seed)
        var ids: [UInt64] = []
        for number in 0..<1_500 {
            _ = try step(&space, &samples, &ids)
            guard number % 50 == 0 else { continue }
            var attached: [UInt64: [Bytes]] = [:]
            for entry in space.frozen().allEntries where entry.lease != 0 {
                attached[entry.lease, default: []].append(entry.key)
            }
            #expect(space.contents.leases.attached.count == attached.values.reduce(0) { $0 + $1.count })
            for (lease, keys) in attached { #expect(space.keys(of: lease) == keys && space.timeToLive(of: lease) != nil) }
            space.contents.leases.forEach(after: 0) { id, terms in
                #expect(!terms.isOwn || attached[id] != nil, "a lease of a key's own is there without it")
                return true
            }
            #expect(space.digested == space.digestOfEverything())
            let bytes = joined(space.frozen().chunks(chunkBytes: 200))
            let restored = try Restored(bytes)
            #expect(joined(FrozenKeyspace(contents: restored.contents).chunks(chunkBytes: 200)) == bytes)
            #expect(restored.contents.leases.attached.count == space.contents.leases.attached.count)
            #expect(restored.contents.leases.digest == space.contents.leases.digest)
        }
    }
}
