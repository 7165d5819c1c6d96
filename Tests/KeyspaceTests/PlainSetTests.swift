import Base
import Testing

@testable import Keyspace

/// The short ways around decoding a command: each must come to what the long way comes to.
@Suite struct PlainSetTests {
    /// Keys that search and encoding might trip over.
    static let keys: [Bytes] = [
        "", "a", "\0", "\0\0", "a\0", "a\0b", "prefix/", "prefix/1", "prefix/12345678", "prefix/123456789",
        Bytes([UInt8](repeating: 0xff, count: 8)), Bytes([UInt8](repeating: 0, count: 9)),
        Bytes([UInt8](repeating: 7, count: 64 << 10)), Bytes([UInt8](repeating: 7, count: 64 << 10 | 1)),
    ]

    func fields(_ bytes: Bytes) -> (key: Bytes, data: Bytes)? {
        bytes.withUnsafeBytes { PlainSet($0, version: Command.version) }.map { (bytes[$0.key], bytes[$0.data]) }
    }

    func decoded(_ bytes: Bytes) -> (key: Bytes, data: Bytes)? {
        do {
            guard case .single(.set(let key, .data(let data))) = try Command(decoding: bytes, version: Command.version)
            else { return nil }
            return (key, data)
        } catch {
            return nil
        }
    }

    @Test("a set of data is recognised, whatever its key")
    func recognised() throws {
        for key in Self.keys {
            for data in ["", "x", Bytes([UInt8](repeating: 1, count: 200)), Bytes([UInt8](repeating: 2, count: 70_000))] as [Bytes] {
                let found = try #require(fields(Command.single(.set(key: key, value: .data(data))).encode()))
                #expect(found == (key, data))
            }
        }
    }

    @Test("a sequence that is no varint is not passed over")
    func overlongSequence() {
        let bytes = Bytes([UInt8](repeating: 0x80, count: 9) + [2, 1, 2, 1, 0x6b, 0, 0])
        #expect(throws: (any Error).self) { try Command(decoding: bytes, version: Command.awaitingVersion) }
        #expect(bytes.withUnsafeBytes { PlainSet($0, version: Command.awaitingVersion) } == nil)
        let longest = Bytes([UInt8](repeating: 0xff, count: 9) + [1, 1, 2, 1, 0x6b, 0, 0])
        #expect(longest.withUnsafeBytes { PlainSet($0, version: Command.awaitingVersion) } != nil)
    }

    @Test("what is recognised is what decoding says, for any bytes", arguments: [1, 2, 3] as [UInt64])
    func anyBytes(seed: UInt64) {
        var samples = Samples(seed: seed)
        var random = SplitMix64(seed: seed)
        var recognised = 0
        for _ in 0..<20_000 {
            var bytes = samples.command().encode().array
            if random.next(below: 3) > 0, !bytes.isEmpty {
                for _ in 0...random.next(below: 3) {
                    bytes[Int(random.next(below: UInt64(bytes.count)))] = UInt8(truncatingIfNeeded: random.next(below: 256))
                }
                if random.next(below: 4) == 0 { bytes.removeLast(Int(random.next(below: UInt64(bytes.count)))) }
            }
            guard let found = fields(Bytes(bytes)) else { continue }
            recognised += 1
            let truth = decoded(Bytes(bytes))
            #expect(truth != nil && truth! == found)
        }
        #expect(recognised > 1_000)
        #expect(Bytes("").withUnsafeBytes { PlainSet($0, version: Command.version) } == nil)
    }

    @Test("another version is not recognised")
    func version() {
        let bytes = Command.single(.set(key: "k", value: .data("v"))).encode()
        #expect(bytes.withUnsafeBytes { PlainSet($0, version: Command.version + 1) } == nil)
    }

    /// Compare and set, with everything that may stand in it.
    static func comparing(_ samples: inout Samples) -> Transaction {
        let key = samples.number(4) == 0 ? samples.key() : "k"
        let targets: [Condition.Target] = [
            .value(samples.number(3) == 0 ? samples.value() : .data("v")), .version(samples.number(4)), .created(samples.number(9)),
            .modified(samples.number(1 << 40)), .lease(samples.number(2)),
        ]
        let condition = Condition(.key("k"), Condition.Relation.allCases[Int(samples.number(4))], targets[Int(samples.number(5))])
        let otherwise: [[Operation]] = [
            [], [.get(key: "k")], [.range(RangeQuery(.key("k")))], [.range(RangeQuery(.key("k"), at: 1))], [.get(key: "other")], [.ping],
        ]
        let value = samples.number(9) == 0 ? samples.value() : .data(samples.number(2) == 0 ? "v" : samples.data())
        return Transaction(if: [condition], [.set(key: key, value: value)], otherwise: otherwise[Int(samples.number(6))])
    }

    @Test("a compare and set is recognised only where decoding says the same, for any bytes", arguments: [4, 5, 6] as [UInt64])
    func anyComparison(seed: UInt64) throws {
        var samples = Samples(seed: seed)
        var recognised = 0
        for _ in 0..<20_000 {
            let command = Command.transaction(Self.comparing(&samples)).encode()
            var bytes = Command.fold(command, awaited: samples.number(300)).array
            if samples.number(2) == 0 { bytes[Int(samples.number(UInt64(bytes.count)))] = UInt8(samples.number(256)) }
            let version = samples.number(8) == 0 ? samples.number(7) : Command.neededVersion(command)
            guard let found = bytes.withUnsafeBytes({ PlainSet($0, version: version) }), let place = found.condition else { continue }
            recognised += 1
            guard case .transaction(let truth) = try Command(decoding: Bytes(bytes), version: version) else {
                Issue.record("it is no transaction")
                continue
            }
            let key = Bytes(bytes[found.key])
            var fields = FieldReader(Bytes(bytes[place]))
            let condition = try Condition(from: &fields)
            #expect(truth.conditions == [condition] && condition.keys == .key(key))
            #expect(truth.operations == [.set(key: key, value: .data(Bytes(bytes[found.data])))])
            #expect([[], [.get(key: key)], [.range(RangeQuery(.key(key)))]].contains(truth.otherwise))
        }
        #expect(recognised > 2_000)
    }

    @Test("a compare and set does what the long way does, whether it holds or not", arguments: [.first, .newest] as [FeatureLevel])
    func comparedAndSet(level: FeatureLevel) throws {
        var samples = Samples(seed: 7)
        var short = Keyspace()
        var long = Keyspace()
        let raise = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: level.encode())
        _ = try short.apply(raise, wantsResult: false)
        _ = try long.apply(raise, wantsResult: false)
        var (held, failed) = (0, 0)
        for step in 0..<5_000 {
            let transaction = Self.comparing(&samples)
            // The same comparison twice is the same transaction, and nothing that is recognised.
            var twice = transaction
            twice.conditions += transaction.conditions
            let allowance = samples.number(2) == 0 ? 0 : 1_000
            let allowed = try short.run(.transaction(transaction), allowance: allowance)
            #expect(try long.run(.transaction(twice), allowance: allowance) == allowed)
            let outcome = try short.run(.transaction(transaction), wantsResult: step % 3 > 0)
            let expected = try long.run(.transaction(twice), wantsResult: step % 3 > 0)
            #expect(outcome == expected)
            if case .transaction(_, let succeeded) = outcome.result { if succeeded { held += 1 } else { failed += 1 } }
            if step % 50 == 0 {
                let lease = LeaseChange.grant(id: UInt64(step + 1), ttlMs: 5_000)
                let attached = Command.single(.setLeased(key: "k", value: .data("v"), lease: .granted(id: UInt64(step + 1))))
                try short.run(lease)
                try long.run(lease)
                try short.run(attached)
                try long.run(attached)
            }
            let digest = long.digestOfEverything()
            #expect(short.digestOfEverything() == digest)
        }
        #expect(held > 500 && failed > 500)
    }

    @Test("an encoded command is judged as the decoded one is")
    func judged() throws {
        let space = Keyspace()
        var limits = Limits()
        limits.keySize = 64 << 10
        limits.valueSize = 1_000
        for key in Self.keys {
            for size in [0, 999, 1_000, 1_001] {
                let command = Command.single(.set(key: key, value: .data(Bytes([UInt8](repeating: 3, count: size)))))
                let short = try space.refusal(encoded: command.encode(), version: Command.version, limits: limits)
                #expect(short == space.refusal(for: command, limits: limits))
                #expect((short == nil) == (!key.isEmpty && key.count <= 64 << 10 && size <= 1_000))
            }
        }
        #expect(throws: Command.Failure.self) { try space.refusal(encoded: "junk", version: Command.version, limits: limits) }
    }

    @Test("what was read or frozen stays as it was when its key is set anew, at every size")
    func inPlace() throws {
        var space = Keyspace()
        var held: [(Value?, FrozenKeyspace, Value)] = []
        for step in 0..<400 {
            let value = Value.data(Bytes([UInt8](repeating: UInt8(step % 251), count: step * 7 % 90)))
            try space.run(.set(key: "k", value: value))
            #expect(space.value(of: "k").value == value && space.entry(for: "k")?.created == 1)
            #expect(space.entry(for: "k")?.version == space.revision)
            if step % 3 == 0 { held.append((space.value(of: "k").value, space.frozen(), value)) }
            if step % 5 == 0 { try space.run(.append(key: "k", suffix: "tail")) }
            if step % 7 == 0 { try space.run(.set(key: "k", value: .list(["an", "item"]))) }
        }
        for (read, frozen, value) in held { #expect(read == value && frozen.value(of: "k").value == value) }
    }
}

@Suite struct TouchTests {
    /// Entries of every sort, readable or not.
    func entries(_ samples: inout Samples, _ random: inout SplitMix64, from first: UInt64) -> [Entry] {
        (0..<UInt64(Keyspace.touchAhead)).map { number in
            var data = samples.command().encode()
            if number % 4 == 0 { data = data[0..<Int(random.next(below: UInt64(data.count)))] }
            if number % 4 > 1 {
                let key = number % 4 == 2 ? randomKey(&random, among: 50_000) : PlainSetTests.keys[Int(number) % PlainSetTests.keys.count]
                data = Command.single(.set(key: key, value: .data("v"))).encode()
            }
            let kind: Entry.Kind = number % 8 == 5 ? .noOperation : .command
            return Entry(term: 1, index: Index(rawValue: first + number), kind: kind, timeMs: 1, data: data)
        }
    }

    @Test("touching what entries need changes nothing, whatever they say, in a tree of any height", arguments: [0, 5_000, 30_000])
    func changesNothing(count: Int) throws {
        var samples = Samples(seed: 8)
        var random = SplitMix64(seed: 9)
        var space = Keyspace()
        while space.count < count { try space.run(.set(key: randomKey(&random, among: 200_000), value: .data("v"))) }
        for key in PlainSetTests.keys where count > 0 { try space.run(.set(key: key, value: .data(key))) }
        let before = space.frozen().allEntries
        var touched: UInt64 = 0
        for round in 0..<200 as Range<UInt64> {
            let entries = entries(&samples, &random, from: space.appliedIndex.rawValue + 1 + round)
            touched |= space.touch(entries[...])
            touched |= space.touch(entries[3..<3])
        }
        #expect((touched != 0) == (count >= 10_000), "whether anything was read")
        #expect(space.frozen().allEntries == before)
        space.contents.map.checkInvariants()
    }
}
