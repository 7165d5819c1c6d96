import Base
import Testing

@testable import Keyspace

/// Ranges that are read and deleted, and puts that keep what is there: what etcd's clients ask for.
@Suite struct RangeTests {
    /// With these keys: each is set by an entry of its own, from revision 2 on.
    private static func store(_ pairs: [(Bytes, Bytes)] = [], at level: FeatureLevel = .newest) throws -> Keyspace {
        var space = Keyspace()
        _ = try space.apply(
            Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: level.encode()), wantsResult: false)
        for (key, value) in pairs { try space.run(.set(key: key, value: .data(value))) }
        return space
    }

    private static func sample() throws -> Keyspace { try store([("a", "3"), ("b", "1"), ("c", "2"), ("b", "4"), ("d", "0")]) }

    private static func page(_ space: borrowing Keyspace, _ query: RangeQuery) -> KeyPage {
        guard case .single(.range(let page)) = space.read(.single(.range(query))).result else {
            Issue.record("a range was not read")
            return KeyPage()
        }
        return page
    }

    private static func keys(_ space: borrowing Keyspace, _ query: RangeQuery) -> [Bytes] { page(space, query).entries.map(\.key) }

    private static let all = KeyRange.span(from: "a", before: nil)

    @Test("a sorted range with a limit is the start of the whole sorted range", arguments: RangeQuery.Order.Target.allCases, [false, true])
    func sortedWithLimit(target: RangeQuery.Order.Target, isDescending: Bool) throws {
        let space = try Self.store((0..<6_000).map { (Bytes(utf8: "k\($0 * 7_919 % 5_000)"), Bytes(utf8: "\($0 % 13)")) })
        var query = RangeQuery(.span(from: "k1", before: "k8"))
        query.order = RangeQuery.Order(by: target, isDescending: isDescending)
        for (revision, first) in [(0, 0), (5_500, 0), (0, 3_000)] as [(UInt64, UInt64)] {
            (query.revision, query.modified.first, query.limit) = (revision, first, 0)
            let whole = try space.frozen().find(query)
            for limit in [1, 2, 10, 500, whole.entries.count - 1, whole.entries.count] {
                query.limit = UInt64(limit)
                let expected = KeyPage(Array(whole.entries.prefix(limit)), count: whole.count, hasMore: limit < whole.entries.count)
                #expect(try space.frozen().find(query) == expected)
            }
        }
    }

    @Test(
        "the encoding of what version 5 adds, byte for byte",
        arguments: [
            (.single(.deleteRange(.key("k"), wantsBefore: true)), "18 01 19 01 01 016b"),
            (.single(.put(KeyPut("k", nil, lease: 300))), "18 01 1a 02 016b ac02"),
            (.single(.put(KeyPut("k", .data("v"), lease: nil, wantsBefore: true))), "18 01 1a 05 016b 00 0176"),
            (
                .transaction([.ping, .range(RangeQuery(.span(from: "a", before: "b"), at: 7, limit: 300, .keysAlone))]),
                "18 02 02 08 18 02 0161 0162 07 ac02 01 00 00 00 00 00"
            ),
        ] as [(Command, String)])
    func golden(command: Command, bytes: String) throws {
        #expect(command.encode(headroom: 0) == hex(bytes))
        #expect(Command.neededVersion(command.encode()) == 5)
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 5) == command)
        #expect(throws: Command.Failure.unknownForm(24)) { try Command(decoding: Command.fold(hex(bytes), awaited: 7), version: 4) }
    }

    @Test("queries and their answers are read back as they were written")
    func roundTrip() throws {
        var query = RangeQuery(.span(from: "a", before: nil), limit: 3, .count)
        for target in RangeQuery.Order.Target.allCases {
            query.order = .init(by: target, isDescending: target == .value, isAfterLimit: target == .created)
            query.created = .init(from: 3, through: 9)
            query.modified = .init(from: 0, through: 0)
            let command = Command.transaction([.range(query), .set(key: "k", value: .data("v"))])
            #expect(try Command(decoding: Command.fold(command.encode(), awaited: 0), version: 5) == command)
        }
        let entry = KeyEntry(key: "k", value: .list(["x"]), created: 1, modified: 2, version: 3, lease: 4)
        let results: [OperationResult] = [
            .range(KeyPage([entry], count: 7, hasMore: true)), .rangeDeleted(KeyPage(count: 2)), .put(before: nil), .put(before: entry),
        ]
        for result in results {
            let outcome = Outcome(revision: 9, result: .transaction([result]))
            #expect(try Outcome(decoding: outcome.encode()) == outcome)
        }
        let failure = Outcome(revision: 9, result: .failed(OperationFailure(operation: 1, reason: .keyMissing("k"))))
        #expect(try Outcome(decoding: failure.encode()) == failure)
    }

    @Test("a page counts all keys of its range, and says whether the limit has left out some")
    func pages() throws {
        let space = try Self.sample()
        let first = Self.page(space, RangeQuery(Self.all, limit: 2))
        #expect(first.entries.map(\.key) == ["a", "b"] && first.count == 4 && first.hasMore)
        #expect(first.entries[1] == KeyEntry(key: "b", value: .data("4"), created: 3, modified: 5, version: 2))
        let last = Self.page(space, RangeQuery(.span(from: "c", before: nil), limit: 2))
        #expect(last.entries.map(\.key) == ["c", "d"] && last.count == 2 && !last.hasMore)
        #expect(Self.page(space, RangeQuery(Self.all, .count)) == KeyPage(count: 4))
        #expect(Self.page(space, RangeQuery(Self.all, .keysAlone)).entries.allSatisfy { $0.value == .data("") && $0.version > 0 })
        #expect(Self.page(space, RangeQuery(.key("x"))) == KeyPage())
        #expect(Self.page(space, RangeQuery(.span(from: "c", before: "b"))) == KeyPage(), "a range that ends before it begins")
    }

    @Test("keys are sorted by what is asked for, and cut afterwards; without a direction they are cut first")
    func orders() throws {
        let space = try Self.sample()
        func keys(_ target: RangeQuery.Order.Target, down: Bool = false, cutFirst: Bool = false, limit: UInt64 = 0) -> [Bytes] {
            var query = RangeQuery(Self.all, limit: limit)
            query.order = .init(by: target, isDescending: down, isAfterLimit: cutFirst)
            return Self.keys(space, query)
        }
        #expect(keys(.key, down: true) == ["d", "c", "b", "a"])
        #expect(keys(.value) == ["d", "c", "a", "b"])
        #expect(keys(.version) == ["a", "c", "d", "b"], "equal ones keep their order")
        #expect(keys(.created, down: true, limit: 2) == ["d", "c"])
        #expect(keys(.modified, limit: 3) == ["a", "c", "b"])
        #expect(keys(.value, cutFirst: true, limit: 2) == ["c", "a"], "of a, b and c")
    }

    @Test("filters leave out keys that are counted all the same")
    func filters() throws {
        let space = try Self.sample()
        var query = RangeQuery(Self.all, limit: 1)
        query.modified = .init(from: 4, through: 5)
        let page = Self.page(space, query)
        #expect(page.entries.map(\.key) == ["b"] && page.count == 4 && page.hasMore)
        query.created = .init(from: 4)
        #expect(Self.keys(space, query) == ["c"])
        query.modified = .init(from: 5, through: 4)
        #expect(Self.keys(space, query) == [])
    }

    @Test("a range of the past has the keys of then, and counts them as a scan would")
    func past() throws {
        var random = SplitMix64(seed: 7)
        var space = try Self.store()
        var counts: [UInt64: Int] = [:]
        for _ in 0..<300 {
            let key = randomKey(&random, among: 40)
            switch random.next(below: 5) {
            case 0: try space.run(.delete(key: key))
            case 1: try space.run(.deleteRange(.span(from: key, before: key.appending("~")), wantsBefore: false))
            default: try space.run(.set(key: key, value: .data("v")))
            }
            counts[space.revision] = space.count
        }
        let frozen = space.frozen()
        for (revision, count) in counts {
            let page = try frozen.find(RangeQuery(.span(from: [0], before: nil), at: revision))
            #expect(page.count == UInt64(count) && page.entries.count == count)
        }
        #expect(throws: OperationFailure(operation: 0, reason: .revisionAhead(newest: space.revision))) {
            try frozen.find(RangeQuery(Self.all, at: space.revision + 1))
        }
    }

    @Test("a range is deleted in one revision, which says how many went and what they were")
    func deletes() throws {
        var space = try Self.sample()
        space.startDigest()
        let gone = try space.run(.deleteRange(.span(from: "b", before: "d"), wantsBefore: true))
        guard case .single(.rangeDeleted(let page)) = gone.result else { return #expect(Bool(false), "it was not deleted") }
        #expect(gone.revision == 7 && page.count == 2 && page.entries.map(\.value) == [.data("4"), .data("2")])
        #expect(space.digested == space.digestOfEverything())
        let none = try space.run(.deleteRange(.span(from: "b", before: "d")))
        #expect(none == Outcome(revision: 7, result: .single(.rangeDeleted(KeyPage()))), "nothing goes, and no revision is made")
        #expect(try space.run(.deleteRange(.span(from: "", before: nil))).result == .single(.rangeDeleted(KeyPage(count: 2))))
        #expect(space.count == 0 && space.revision == 8)
    }

    @Test("a put keeps the value or the lease, when there is one")
    func puts() throws {
        var space = try Self.sample()
        _ = try space.run(.grant(id: 9, ttlMs: 10_000))
        #expect(try space.run(.put(KeyPut("a", nil, lease: 9))).result == .single(.put(before: nil)), "nobody asked")
        #expect(space.entry(for: "a") == KeyEntry(key: "a", value: .data("3"), created: 2, modified: 7, version: 2, lease: 9))
        let put = try space.run(.put(KeyPut("a", .data("new"), lease: nil, wantsBefore: true)))
        #expect(
            put.result
                == .single(.put(before: KeyEntry(key: "a", value: .data("3"), created: 2, modified: 7, version: 2, lease: 9))))
        #expect(space.entry(for: "a")?.lease == 9 && space.value(of: "a").value == .data("new"))
        #expect(try space.failure(.single(.put(KeyPut("x", nil))))?.reason == .keyMissing("x"))
        #expect(try space.failure(.single(.put(KeyPut("x", nil, lease: 5))))?.reason == .leaseUnknown(5), "the lease comes first")
        #expect(space.revision == 8)
    }

    @Test("a key whose lease has ended is gone for a put that would keep a part of it")
    func dying() throws {
        var space = try Self.store(at: .lastAutomatic)
        try space.run(.grant(id: 9, ttlMs: 10_000))
        for number in 0...LeaseChange.mostKeys { try space.run(.put(KeyPut(Bytes(utf8: "k\(1000 + number)"), .data(""), lease: 9))) }
        try space.run(.revoke(id: 9))
        let last = Bytes(utf8: "k\(1000 + LeaseChange.mostKeys)")
        #expect(space.entry(for: last) != nil, "its turn comes with the next entry")
        #expect(try space.failure(.single(.put(KeyPut(last, .data("new"), lease: nil))))?.reason == .keyMissing(last))
        #expect(try space.failure(.transaction([.put(KeyPut(last, nil))]))?.reason == .keyMissing(last))
        try space.run(.put(KeyPut(last, .data("new"))))
        try space.run(.end([9]))
        #expect(space.entry(for: last)?.value == .data("new") && space.count == 1)
    }

    @Test("what would delete too many keys is refused before it has looked at them")
    func tooMany() throws {
        var space = try Self.store()
        for number in 0...KeyRange.mostDeleted { try space.run(.set(key: Bytes(utf8: "k\(number)"), value: .data(""))) }
        #expect(try space.failure(.single(.deleteRange(.prefix("k"))))?.reason == .looksTooMuch)
        let halves: Transaction = [.deleteRange(.span(from: "k", before: "k3")), .deleteRange(.span(from: "k3", before: "l"))]
        #expect(try space.failure(.transaction(halves))?.reason == .looksTooMuch)
        #expect(space.count == KeyRange.mostDeleted + 1)
        try space.run(.deleteRange(.span(from: "k1", before: "l")))
        #expect(space.count == 1)
    }

    @Test("a transaction reads what its earlier steps did, and the past as it was before")
    func transactions() throws {
        var space = try Self.sample()
        let outcome = try space.run(
            .transaction([
                .range(RangeQuery(.key("a"), .count)), .deleteRange(Self.all), .range(RangeQuery(Self.all, .count)),
                .put(KeyPut("e", .data(""))), .range(RangeQuery(Self.all)), .range(RangeQuery(Self.all, at: 6, .count)),
            ]))
        let e = KeyEntry(key: "e", value: .data(""), created: 7, modified: 7, version: 1)
        #expect(
            outcome
                == Outcome(
                    revision: 7,
                    result: .transaction([
                        .range(KeyPage(count: 1)), .rangeDeleted(KeyPage(count: 4)), .range(KeyPage()), .put(before: nil),
                        .range(KeyPage([e], count: 1)), .range(KeyPage(count: 4)),
                    ])))
    }

    @Test("what fails in a transaction is told in the order in which etcd looks")
    func failures() throws {
        var space = try Self.sample()
        let ahead = Operation.range(RangeQuery(Self.all, at: 99))
        func reason(_ operations: [Operation]) throws -> OperationFailure.Reason? {
            try space.failure(.transaction(Transaction(operations)))?.reason
        }
        #expect(try reason([ahead, .put(KeyPut("x", nil, lease: 5))]) == .revisionAhead(newest: 6))
        #expect(try reason([.put(KeyPut("x", nil, lease: 5)), ahead]) == .keyMissing("x"))
        #expect(try reason([.set(key: "z", value: .data("")), ahead]) == .revisionAhead(newest: 6))
        #expect(space.revision == 6 && space.count == 4, "all was undone")
        // Before level 18, puts come first.
        space = try Self.store(at: .lastAutomatic)
        #expect(try reason([ahead, .put(KeyPut("x", nil, lease: 5))]) == .keyMissing("x"))
        #expect(try reason([ahead, .put(KeyPut("x", .data(""), lease: 5))]) == .leaseUnknown(5))
    }

    @Test("a revision is compacted once; whoever asks again is told so")
    func compaction() throws {
        var space = try Self.sample()
        func compact(_ revision: UInt64) throws -> Outcome.Result {
            try space.apply(
                Entry(
                    term: 1, index: space.appliedIndex.next, kind: .compaction, timeMs: 1, version: Compaction.onceVersion,
                    data: Compaction.encode(revision)), wantsResult: true
            ).result
        }
        #expect(try compact(4) == .compacted(4))
        #expect(try compact(4) == .failed(OperationFailure(operation: 0, reason: .revisionCompacted(earliest: 4))))
        #expect(try compact(5) == .compacted(5))
    }

    @Test("a read of too many keys leaves the work to a frozen keyspace")
    func large() throws {
        var space = try Self.store()
        for number in 0..<5_000 { try space.run(.set(key: Bytes(utf8: "k\(number)"), value: .data(""))) }
        let tooMuch = OperationFailure(operation: 0, reason: .looksTooMuch)
        #expect(space.read(.single(.range(RangeQuery(.prefix("k"))))).result == .failed(tooMuch))
        #expect(Self.page(space, RangeQuery(.prefix("k"), limit: 10)).count == 5_000)
        #expect(try space.frozen().find(RangeQuery(.prefix("k"))).entries.count == 5_000)
    }

    @Test("puts that keep a long value fill the last second of the past only up to a ceiling")
    func keptValues() throws {
        var space = try Self.store([("a", Bytes(repeatElement(0, count: 1 << 20)))], at: .lastAutomatic)
        for _ in 0..<1_000 { try space.run(.put(KeyPut("a", nil))) }
        let mebibytes = space.pastBytes >> 20
        #expect((256 + 512...256 + 514).contains(mebibytes))
    }

    @Test("a count of the past that ends between the creation of keys and their deletion is left to a frozen keyspace")
    func countCutShort() throws {
        var space = try Self.store([("a", "")])
        let query = RangeQuery(.prefix("k"), at: space.revision)
        for number in 0..<5_000 { try space.run(.set(key: Bytes(utf8: "k\(number)"), value: .data(""))) }
        try space.run(.deleteRange(.prefix("k")))
        #expect(space.read(.single(.range(query))).result == .failed(OperationFailure(operation: 0, reason: .looksTooMuch)))
        #expect(try space.frozen().find(query) == KeyPage())
    }
}
