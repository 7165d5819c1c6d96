import Base
import Testing

@testable import Keyspace

import enum Keyspace.Operation

@Suite("Counts at earlier revisions")
struct PastCountTests {
    private static func key(_ number: Int) -> Bytes { Bytes(utf8: "/pods/\(number / 50 + 1_000)/deployment-\(number % 50 + 10)") }
    private static func put(_ number: Int, bytes: Int = 1) -> Operation {
        .set(key: key(number), value: .data(Bytes([UInt8](repeating: 1, count: bytes))))
    }

    /// The history has small pieces, so that there are many.
    private func store(_ numbers: some Sequence<Int>) throws -> Keyspace {
        var space = Keyspace()
        space.contents.raise(to: .newest)
        space.contents.history.setLimits(HistoryLimits(ageMs: 0, bytes: 1 << 20))
        try space.run(.transaction(Transaction(numbers.map { Self.put($0) })))
        return space
    }

    /// One random entry, applied to the store and to the set of its keys.
    private func change(_ space: inout Keyspace, _ model: inout Set<Int>, _ random: inout SplitMix64) throws {
        var steps: [Operation] = []
        var number = 0
        for step in 0...random.next(below: 4) {
            if step == 0 || random.next(below: 3) > 0 { number = Int(random.next(below: 600)) }
            if random.next(below: 3) > 0 {
                steps.append(Self.put(number, bytes: Int(random.next(below: 800))))
                model.insert(number)
            } else {
                let end = number + (random.next(below: 30) == 0 ? 90 : 1)
                steps.append(.deleteRange(.span(from: Self.key(number), before: Self.key(end))))
                model.subtract(number..<end)
            }
        }
        try space.run(steps.count == 1 ? .single(steps[0]) : .transaction(Transaction(steps)))
    }

    @Test("every method agrees with a set of keys, through compactions and snapshots", arguments: 1...3 as ClosedRange<UInt64>)
    func model(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        var space = try store(0..<400)
        var model = Set(0..<400)
        var past = [(revision: space.revision, keys: model)]
        var uses = [0, 0, 0]
        for round in 1...500 {
            try change(&space, &model, &random)
            past.append((space.revision, model))
            if round % 170 == 0 {
                past.removeFirst(past.count / 2)
                space.contents.history.compact(to: past[0].revision, keepsChanges: seed == 1)
            }
            if round % 9 == 0 { space.sweep() }
            if round % 200 == 0 { space.contents = try Restored(joined(space.frozen().chunks())).contents }

            let (revision, keys) = past[Int(random.next(below: UInt64(past.count)))]
            let (low, high) = (Int(random.next(below: 400)), 200 + Int(random.next(below: 500)))
            let (frozen, end) = (space.frozen(), high < 600 ? Self.key(high) : nil)
            var lists = PagedLists()
            for start in [low, low + Int(random.next(below: 80)), low / 2] {
                let query = lists.resuming(RangeQuery(.span(from: Self.key(start), before: end), at: revision, limit: 2))
                let wanted = keys.count { $0 >= start && $0 < high }
                let page = try frozen.find(query)
                #expect(Int(page.count) == wanted)
                lists.note(page, of: query, current: frozen.revision)
                switch PastCount(query.keys, at: revision, after: query.mark, in: frozen.contents).method {
                case .turnover: uses[0] += 1
                case .walk: uses[1] += 1
                case .resume: uses[2] += 1
                }
            }
            let limit = 1 + random.next(below: 300)
            var (scan, sliced) = (KeyScan(.span(from: "", before: end), startAfter: Self.key(low), limit: limit, at: revision), 0)
            while !scan.isFinished { sliced += frozen.count(&scan, maxLooked: 20) }
            let wanted = keys.count { $0 > low && $0 < high }
            #expect(sliced == min(wanted, Int(limit)))
        }
        #expect(uses.allSatisfy { $0 > 100 })
    }

    @Test("updates add nothing to the cost of a read, while an entry is still charged for each")
    func updates() throws {
        var space = try store(0..<1_000)
        let count = Operation.range(RangeQuery(.prefix("/"), at: space.revision, .count))
        for _ in 0..<5 { try space.run(.transaction(Transaction((0..<1_000).map { Self.put($0) }))) }
        var work = 0
        #expect(space.read(.single(count), work: &work).result == .single(.range(KeyPage(count: 1_000))))
        #expect(space.read(.transaction([count]), work: &work).result == .transaction([.range(KeyPage(count: 1_000))]))
        #expect(work < 3 * RangeQuery.pastCost)
        #expect(space.keys(seenBy: .single(count), most: 100) == 0)
        #expect(try space.run(.transaction([count, Self.put(0)]), allowance: 5_519).neededAllowance != nil)
        #expect(try space.run(.transaction([count, Self.put(0)]), allowance: 5_520).neededAllowance == nil)
        #expect([MemoryLayout<PastChange.Head>.stride, MemoryLayout<PastChange>.stride] == [16, 80])
    }

    @Test("a page costs the same however many keys were created since the list began")
    func pages() throws {
        var space = try store(stride(from: 0, to: 12_000, by: 2))
        let pinned = space.revision
        var lists = PagedLists()
        var query = RangeQuery(.span(from: "/", before: nil), limit: 100)
        lists.note(try space.frozen().find(query), of: query, current: pinned)
        try space.run(.transaction(Transaction((0..<6_000).map { Self.put($0 * 7 % 6_000 * 2 + 1) })))
        query.revision = pinned
        // One member of three gets every third page.
        for first in stride(from: 600, to: 12_000, by: 600) {
            query.keys = .span(from: Self.key(first), before: nil)
            var work = 0
            guard case .single(.range(let page)) = space.read(.single(.range(lists.resuming(query))), work: &work).result else {
                return #expect(Bool(false), "the page was left to a worker")
            }
            #expect(page.entries.map(\.key) == (0..<100).map { Self.key(first + 2 * $0) })
            #expect(Int(page.count) == 6_000 - first / 2)
            #expect(work < 1_400)
            lists.note(page, of: query, current: space.revision)
        }
        #expect(lists.marks.count == 1)
    }

    @Test("a count serves only its own revision and end, and few are kept")
    func marks() {
        var lists = PagedLists()
        for revision in 1...200 as ClosedRange<UInt64> {
            lists.note(KeyPage(count: revision, hasMore: true), of: RangeQuery(.span(from: "b", before: "y")), current: revision)
        }
        func count(_ start: Bytes, _ end: Bytes?, at revision: UInt64) -> Int? {
            lists.resuming(RangeQuery(.span(from: start, before: end), at: revision)).mark?.count
        }
        #expect(count("c", "y", at: 150) == 150)
        let misses = [count("a", "y", at: 150), count("z", "y", at: 150), count("c", nil, at: 150), count("c", "y", at: 1)]
        #expect(misses.allSatisfy { $0 == nil })
        #expect(lists.marks.count == PagedLists.capacity)
    }
}
