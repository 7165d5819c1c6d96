import Base
import Keyspace
import Testing

@testable import Watch

@Suite struct QueueIndexTests {
    private struct Queue {
        var keys: [Bytes: KeyEntry] = [:]
        var revision: UInt64 = 1

        mutating func add(_ names: [String], lease: UInt64 = 1) {
            revision += 1
            for key in names.map({ Bytes(utf8: "a/" + $0) }) where keys[key] == nil {
                keys[key] = KeyEntry(key: key, value: .data(""), created: revision, modified: revision, version: 1, lease: lease)
            }
        }

        var listing: [KeyEntry] { keys.values.sorted { $0.key < $1.key } }
        func index(capacity: Int) -> QueueIndex { QueueIndex(listing, under: "a/", at: revision, capacity: capacity) }
    }

    @Test("An index of any age and capacity agrees with the whole queue, or asks to be rebuilt", arguments: 1...40 as ClosedRange<UInt64>)
    func agreement(seed: UInt64) throws {
        var dice = SplitMix64(seed: seed)
        var queue = Queue()
        var index = QueueIndex()
        let capacity = seed.isMultiple(of: 2) ? 100 : 1 + Int(dice.next(below: 4))
        for _ in 0..<300 {
            let names = (0...dice.next(below: 2)).map { _ in "\(dice.next(below: 12))" }
            if dice.next(below: 2) == 0 { queue.add(names) } else { for name in names { queue.keys[Bytes(utf8: "a/" + name)] = nil } }
            let all = queue.listing
            guard let oldest = all.min(by: { $0.created < $1.created }) else { continue }
            let created = all[Int(dice.next(below: UInt64(all.count)))].created
            let lookup: QueueIndex.Lookup = { [keys = queue.keys] in keys[$0] }
            let holder = index.oldest(in: lookup)
            #expect(holder == nil || holder == oldest)
            if index.keys(before: created, in: lookup) == nil { index = queue.index(capacity: capacity) }
            let found = index.keys(before: created, in: lookup)
            let earlier = try #require(found)
            #expect(earlier.isEmpty == (oldest.created == created) && earlier.allSatisfy { $0.created < created && all.contains($0) })
            guard capacity == 100, index.revision >= created else { continue }
            #expect(earlier.last?.created == all.map(\.created).filter { $0 < created }.max())
        }
    }

    @Test("A queue passes its lock on with a few lookups for each waiter")
    func linearWork() {
        var queue = Queue()
        for number in 0..<2_000 { queue.add(["\(number)"]) }
        var index = queue.index(capacity: 2_000)
        var lookups = 0
        for number in 0..<2_000 {
            let holder = Bytes(utf8: "a/\(number)")
            let earlier = index.keys(before: queue.keys[holder]?.created ?? 0) { key in
                lookups += 1
                return queue.keys[key]
            }
            #expect(earlier == [])
            queue.keys[holder] = nil
        }
        #expect(lookups <= 2_000)
    }

    @Test("The oldest earlier key without a lease, or of a nested name, is an obstacle")
    func obstacles() {
        var queue = Queue()
        queue.add(["data"], lease: 0)
        for name in ["b/7", "8", "9", "c/7"] { queue.add([name]) }
        var index = queue.index(capacity: 9)
        let created = queue.revision - 1
        for expected: [Bytes] in [["a/data", "a/8"], ["a/b/7", "a/8"], ["a/8"]] {
            let found = index.keys(before: created) { [keys = queue.keys] in keys[$0] }
            #expect(found?.map(\.key) == expected)
            queue.keys[expected[0]] = nil
        }
    }
}
