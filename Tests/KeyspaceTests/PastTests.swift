import Base
import Testing

@testable import Keyspace

/// Reading the past, and how much of it there is.
@Suite struct PastTests {
    typealias Store = HistoryTests.Remembering

    private static func apply(_ store: inout Store, _ kind: Entry.Kind, _ data: Bytes, timeMs: UInt64 = 0) throws -> Outcome {
        let entry = Entry(term: 1, index: store.space.appliedIndex.next, kind: kind, timeMs: timeMs, data: data)
        return try store.space.apply(entry, wantsResult: true)
    }

    private static func transact(_ store: inout Store, _ transaction: Transaction) throws -> Outcome.Result {
        let data = Command.fold(Command.transaction(transaction).encode(), awaited: 0)
        let entry = Entry(term: 1, index: store.space.appliedIndex.next, kind: .command, timeMs: 0, version: 3, data: data)
        return try store.space.apply(entry, wantsResult: true).result
    }

    private static func reason(_ result: Outcome.Result) -> OperationFailure.Reason? {
        if case .failed(let failure) = result { failure.reason } else { nil }
    }

    /// `a` is 1 at revision 2, gone at 3, and 2 at 4; `b` is there from 5 on.
    private func sample() throws -> Store {
        var store = try Store(seed: 1)
        try store.run(.single(.set(key: "a", value: .data("1"))))
        try store.run(.single(.delete(key: "a")))
        try store.run(.single(.set(key: "a", value: .data("2"))))
        try store.run(.single(.appendItem(key: "b", item: "x")))
        return store
    }

    @Test("a get, a strlen and keys tell what was at a revision")
    func reads() throws {
        let store = try sample()
        func read(_ operation: Operation, _ revision: UInt64) -> Outcome.Result {
            store.space.read(.single(.past(revision, operation))).result
        }
        #expect(read(.get(key: "a"), 1) == .single(.value(nil, revision: 0)))
        #expect(read(.get(key: "a"), 2) == .single(.value(.data("1"), revision: 2, created: 2, version: 1)))
        #expect(read(.get(key: "a"), 3) == .single(.value(nil, revision: 0)))
        #expect(read(.get(key: "a"), 5) == .single(.value(.data("2"), revision: 4, created: 4, version: 1)))
        #expect(read(.strlen(key: "b"), 4) == .single(.length(0)) && read(.strlen(key: "b"), 5) == .single(.length(1)))
        let all = Operation.keys(prefix: "", startAfter: "", limit: 0)
        #expect((1...5).map { read(all, $0) } == [[], ["a"], [], ["a"], ["a", "b"]].map { .single(.keys($0)) })
        #expect(read(.keys(prefix: "b", startAfter: "", limit: 0), 5) == .single(.keys(["b"])))
        #expect(read(.keys(prefix: "", startAfter: "a", limit: 0), 5) == .single(.keys(["b"])))
    }

    @Test("what is compacted, or still to come, cannot be read, and the answer says what can")
    func outOfRange() throws {
        var store = try sample()
        #expect(Self.reason(store.space.read(.single(.past(6, .get(key: "a")))).result) == .revisionAhead(newest: 5))
        #expect(try Self.apply(&store, .compaction, Compaction.encode(3)).result == .compacted(3))
        #expect(Self.reason(store.space.read(.single(.past(2, .get(key: "a")))).result) == .revisionCompacted(earliest: 3))
        #expect(store.space.read(.single(.past(3, .get(key: "a")))).result == .single(.value(nil, revision: 0)))
        #expect(try Self.apply(&store, .compaction, Compaction.encode(1)).result == .compacted(3), "it is over already")
        #expect(Self.reason(try Self.apply(&store, .compaction, Compaction.encode(6)).result) == .revisionAhead(newest: 5))
        let refusal = try #require(store.space.frozen().refusal(at: 2))
        #expect(refusal.code == .outOfRange && refusal.message.hasSuffix("the earliest available is 3"))
        #expect(store.space.frozen().refusal(at: 0) == nil && store.space.frozen().refusal(at: 5) == nil)
    }

    @Test("below the feature level there is the present alone")
    func withoutHistory() throws {
        var space = Keyspace()
        for _ in 0..<3 { try space.run(.set(key: "a", value: .data("1"))) }
        #expect(space.read(.single(.past(3, .strlen(key: "a")))).result == .single(.length(1)))
        #expect(Self.reason(space.read(.single(.past(2, .strlen(key: "a")))).result) == .revisionCompacted(earliest: 3))
        #expect(space.historyStatus.compacted == 3)
    }

    @Test("a transaction reads the past before it writes anything")
    func transactions() throws {
        var store = try sample()
        let result = try Self.transact(
            &store,
            [
                .delete(key: "a"), .set(key: "c", value: .data("3")), .past(5, .get(key: "a")),
                .transact(Transaction(if: [Condition(.key("a"), .equal, .created(0))], [], otherwise: [.past(2, .strlen(key: "a"))])),
                .past(5, .keys(prefix: "", startAfter: "", limit: 0)), .get(key: "a"),
            ])
        #expect(
            result
                == .transaction([
                    .deleted(previous: .data("2")), .set, .value(.data("2"), revision: 4, created: 4, version: 1),
                    .transaction([.length(1)], succeeded: false), .keys(["a", "b"]), .value(nil, revision: 0),
                ]))
        let early = try Self.transact(&store, [.set(key: "c", value: .data("4")), .past(7, .get(key: "c"))])
        #expect(early == .failed(OperationFailure(operation: 1, reason: .revisionAhead(newest: 6))))
        #expect(store.space.value(of: "c").value == .data("3"), "nothing was done")
        let many = Transaction(Array(repeating: .past(2, .get(key: "a")), count: 101))
        #expect(Self.reason(try Self.transact(&store, many)) == .looksTooMuch)
    }

    @Test("a transaction that uses up its budget does not depend on whether compacted tombstones are swept", arguments: [false, true])
    func sweeping(isSwept: Bool) throws {
        var store = try Store(seed: 1)
        try store.run(.single(.set(key: "t", value: .data("v"))))
        try store.run(.single(.delete(key: "t")))
        let revision = store.space.revision
        store.space.contents.history.compact(to: revision)
        try store.run(.single(.set(key: "a", value: .data("v"))))
        if isSwept { store.space.sweep() }
        let tombstones = store.space.contents.history.deleted.count
        #expect(tombstones == (isSwept ? 0 : 1))
        let scan = Operation.past(revision, .keys(prefix: "t", startAfter: "", limit: 0))
        let scans = Array(repeating: scan, count: Condition.costCeiling / Condition.pastCost)
        #expect(Self.reason(try Self.transact(&store, Transaction(scans + [.delete(key: "a")]))) == nil)
    }

    @Test("a scan of the past goes on in slices, also where none of the keys existed")
    func slices() throws {
        var store = try Store(seed: 2)
        for number in 0..<300 { try store.run(.single(.set(key: Bytes(utf8: "k\(1_000 + number)"), value: .data("")))) }
        for number in 0..<300 where number % 3 > 0 { try store.run(.single(.delete(key: Bytes(utf8: "k\(1_000 + number)")))) }
        let revision = store.space.revision
        for number in 0..<900 { try store.run(.single(.set(key: Bytes(utf8: "k\(500 + number)"), value: .data("new")))) }
        let frozen = store.space.frozen()
        for (prefix, at) in [("", revision), ("k1", revision), ("k12", 150), ("k1007", 9), ("l", 200)] as [(Bytes, UInt64)] {
            var scan = KeyScan(.prefix(prefix), at: at)
            var keys: [Bytes] = []
            var slices = 0
            while !scan.isFinished {
                keys += frozen.keys(&scan, maxKeys: 50, maxBytes: 1 << 20, maxLooked: 70)
                slices += 1
                try #require(slices < 100)
            }
            #expect(keys == store.past[at]?.map(\.key).filter { $0.hasPrefix(prefix) })
            #expect(prefix != "" || slices > 10)
            scan = KeyScan(.prefix(prefix), at: at)
            var count = 0
            while !scan.isFinished { count += frozen.count(&scan, maxLooked: 70) }
            #expect(count == keys.count)
        }
    }

    @Test("the limits decide how much is kept, and 0 bytes keep nothing")
    func limits() throws {
        var store = try sample()
        #expect(store.space.historyStatus.limits == HistoryLimits() && store.space.historyStatus.bytes > 0)
        #expect(try Self.apply(&store, .historyLimits, HistoryChange(ageMs: 2_000).encode(), timeMs: 1_000).result == .compacted(1))
        #expect(store.space.historyStatus.limits == HistoryLimits(ageMs: 2_000))
        #expect(try Self.apply(&store, .noOperation, Bytes(), timeMs: 2_000).result == .none)
        #expect(store.space.historyStatus.compacted == 1)
        #expect(try Self.apply(&store, .noOperation, Bytes(), timeMs: 2_001).result == .none)
        #expect(store.space.historyStatus.compacted == 5 && store.space.historyStatus.bytes == 0)

        try store.run(.single(.set(key: "a", value: .data("3"))), timeMs: 2_001)
        #expect(try Self.apply(&store, .historyLimits, HistoryChange(bytes: 0).encode(), timeMs: 2_001).result == .compacted(6))
        for command in [Command.single(.delete(key: "a")), .single(.delete(key: "b")), .single(.set(key: "a", value: .data("4")))] {
            try store.run(command, timeMs: 2_001)
            #expect(store.space.historyStatus.compacted == store.space.revision && store.space.historyStatus.bytes == 0)
        }
        #expect(try Self.apply(&store, .historyLimits, HistoryChange(bytes: 1 << 20).encode(), timeMs: 2_001).result == .compacted(9))
        for _ in 0..<200 { try store.runAny(timeMs: 2_001) }
        store.space.sweep()
        store.expectPast()
        #expect(store.space.historyStatus.compacted == 9)
    }

    @Test("entries about the past are read back as they were written; others are refused")
    func encoding() throws {
        for change in [HistoryChange(), HistoryChange(ageMs: 1_000), HistoryChange(bytes: 0), HistoryChange(ageMs: 60_000, bytes: 1 << 40)]
        {
            #expect(try HistoryChange(decoding: change.encode()) == change && change.refusal == nil)
        }
        #expect(HistoryChange(ageMs: 600_000, bytes: 0).encode() == hex("c1cf24 01"))
        for change in [HistoryChange(ageMs: 999), HistoryChange(ageMs: .max - 1), HistoryChange(bytes: 1), HistoryChange(bytes: 1 << 41)] {
            #expect(change.refusal?.code == .invalidArgument)
            #expect(throws: (any Error).self) { try HistoryChange(decoding: change.encode()) }
        }
        #expect(try Compaction.decode(Compaction.encode(300)) == 300 && Compaction.encode(300) == hex("ac02"))
        #expect(try Compaction.decode(Compaction.encode(nil)) == nil)
        #expect(throws: (any Error).self) { try Compaction.decode(hex("ac0200")) }
        let command = Command.transaction([.past(300, .get(key: "k"))])
        #expect(command.encode() == hex("03 00 01 0a ac02 01 016b 00"))
        #expect(throws: Command.Failure.unknownOperation(10)) {
            try Command(decoding: hex("00 03 00 01 0a 05 02 016b 00 00 00"), version: 3)
        }
        #expect(throws: Command.Failure.unknownOperation(10)) {
            try Command(decoding: hex("00 03 00 01 0a 05 0a 05 01 016b 00"), version: 3)
        }
        #expect(throws: Command.Failure.unknownOperation(10)) { try Command(decoding: hex("02 01 0a 05 01 016b"), version: 1) }
        for kind in [Entry.Kind.compaction, .historyLimits] {
            let entry = Entry(term: 1, index: 1, kind: kind, timeMs: 1, data: hex("00 00 00"))
            #expect(entry.neededLevel == .history && Keyspace.objection(to: entry) != nil)
        }
    }

    @Test("a key that is deleted, made and deleted again outlives the memory of its first deletion")
    func tombstones() throws {
        var store = try sample()
        _ = try Self.apply(&store, .compaction, Compaction.encode(5))
        try store.run(.single(.delete(key: "b")))
        _ = try Self.apply(&store, .compaction, Compaction.encode(6))
        try store.run(.single(.set(key: "b", value: .data("again"))))
        try store.run(.single(.delete(key: "b")))
        while store.space.hasWaste { store.space.sweep() }
        store.expectPast()
    }
}
