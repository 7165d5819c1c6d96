import Base
import Testing

@testable import Keyspace
@testable import struct Keyspace.Lineage

@Suite struct OrderedMapTests {
    /// The dumb oracle: a dictionary, sorted when asked for.
    struct Oracle {
        var records: [Bytes: Known] = [:]
        var sorted: [Bytes] { records.keys.sorted() }
    }

    /// What is known of a key beside its value.
    struct Known: Equatable {
        var modified: UInt64
        var lineage: Lineage

        init(_ record: Record) { (modified, lineage) = (record.modified, record.lineage) }
    }

    func expectSame(_ map: OrderedMap, _ oracle: Oracle, sourceLocation: SourceLocation = #_sourceLocation) {
        let all = map.all
        #expect(all.map(\.key) == oracle.sorted, sourceLocation: sourceLocation)
        #expect(all.allSatisfy { oracle.records[$0.key] == Known($0) }, sourceLocation: sourceLocation)
    }

    @Test("a map does what a dictionary and a sort do", arguments: [1, 2, 3, 4] as [UInt64])
    func model(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var map = OrderedMap()
        var history = History()
        var oracle = Oracle()
        let universe: UInt64 = seed % 2 == 0 ? 300 : 15_000
        var tallest = 0
        for step in 0..<40_000 as Range<UInt64> {
            // Phases in which it grows and in which it shrinks, so that nodes split and merge on every level.
            let growing = step / 10_000 % 2 == 0
            let key = randomKey(&random, among: universe)
            switch random.next(below: 10) {
            case 0:
                #expect(map.record(for: key).map(Known.init) == oracle.records[key])
            case 1..<(growing ? 4 : 2):
                let old = map.record(for: key)
                let data = record(key, step).value
                key.withUnsafeBytes { key in
                    guard case .data(let data) = data else { return }
                    _ = data.withUnsafeBytes { map.set(key, $0, revision: step, keeping: &history) }
                }
                var now = Known(record(key, step))
                now.lineage = Lineage(created: old?.created ?? step, version: (old?.version ?? 0) + 1)
                #expect(old.map(Known.init) == oracle.records.updateValue(now, forKey: key))
                #expect(map.record(for: key)?.value == data)
            case 4..<(growing ? 8 : 5):
                let old = map.update(key) { _ in record(key, step) }
                #expect(old.map(Known.init) == oracle.records.updateValue(Known(record(key, step)), forKey: key))
            default:
                #expect(map.remove(key).map(Known.init) == oracle.records.removeValue(forKey: key))
            }
            tallest = max(tallest, map.height)
            if step % 4_999 == 0 { map.checkInvariants() }
        }
        map.checkInvariants()
        expectSame(map, oracle)
        #expect(universe < 1000 || tallest >= 3, "the test is to reach a tree of three levels")
        for _ in 0..<200 {
            let (from, before) = (randomKey(&random, among: universe), randomKey(&random, among: universe))
            for range in [.key(from), .span(from: from, before: before), .span(from: from, before: nil), .prefix(from[0..<1])] as [KeyRange]
            {
                let (start, end) = range.bounds
                #expect(map.count(from: start, before: end) == oracle.records.keys.count { range.contains($0) })
            }
        }
        for key in oracle.sorted.reversed() { #expect(map.remove(key) != nil) }
        map.checkInvariants()
        #expect(map.count == 0 && map.height == 1)
    }

    @Test("keys in rising, falling and alternating order make a sound tree", arguments: 0..<3)
    func orders(shape: Int) {
        var map = OrderedMap()
        let count = 10_000
        for step in 0..<count {
            let number = [step, count - step, step % 2 == 0 ? step : 2 * count - step][shape]
            let key = Bytes(utf8: "key-\(hexadecimal(UInt64(number)))")
            map.update(key) { _ in record(key, 1) }
        }
        map.checkInvariants()
        #expect(map.count == count)
        // Taken out from the front, so that the leftmost nodes mend with their right neighbours.
        for (number, record) in map.all.enumerated() {
            #expect(map.remove(record.key) != nil)
            if number % 997 == 0 { map.checkInvariants() }
        }
        #expect(map.count == 0)
    }

    @Test("keys with one head are found among others", arguments: [0x2f, 0xff] as [UInt8])
    func equalHeads(byte: UInt8) {
        let keys = [Bytes([0])] + (0..<40).map { Bytes([UInt8](repeating: byte, count: 16) + [2 * $0]) } + [Bytes([0xfe])]
        var map = OrderedMap()
        for key in keys { map.update(key) { _ in record(key, 1) } }
        #expect(map.all.map(\.key) == keys.sorted())
        #expect(keys.allSatisfy { map.record(for: $0)?.key == $0 && map.record(for: Bytes($0.array + [1])) == nil })
    }

    @Test("iteration starts at, or behind, any key, there or not")
    func iteration() {
        var random = SplitMix64(seed: 11)
        var map = OrderedMap()
        for step in 0..<6_000 as Range<UInt64> {
            let key = randomKey(&random, among: 9_000)
            map.update(key) { _ in record(key, step) }
        }
        let keys = map.all.map(\.key)
        for _ in 0..<1_000 {
            let start = randomKey(&random, among: 9_000)
            var from: [Bytes] = []
            var after: [Bytes] = []
            map.forEach(from: start) {
                from.append($0.key)
                return from.count < 70
            }
            map.forEach(after: start) {
                after.append($0.key)
                return after.count < 70
            }
            #expect(from == Array(keys.filter { $0 >= start }.prefix(70)))
            #expect(after == Array(keys.filter { $0 > start }.prefix(70)))
        }
    }

    @Test("a copy stays as it is, whichever of the two changes")
    func copies() {
        var random = SplitMix64(seed: 5)
        var map = OrderedMap()
        var oracle = Oracle()
        var copies: [(OrderedMap, Oracle)] = []
        for step in 0..<12_000 as Range<UInt64> {
            let key = randomKey(&random, among: 3_000)
            if random.next(below: 3) > 0 {
                map.update(key) { _ in record(key, step) }
                oracle.records[key] = Known(record(key, step))
            } else {
                map.remove(key)
                oracle.records[key] = nil
            }
            if step % 1_500 == 0 { copies.append((map, oracle)) }
            if step == 6_000 {
                swap(&map, &copies[2].0)
                swap(&oracle, &copies[2].1)
            }
        }
        for (copy, then) in copies {
            copy.checkInvariants()
            expectSame(copy, then)
        }
        expectSame(map, oracle)
    }

    @Test("only a leaf with a key that was written again keeps lineages")
    func lineages() {
        var (map, history) = (OrderedMap(), History())
        func write(_ number: Int, _ revision: UInt64) {
            let key = Bytes(utf8: "key-\(hexadecimal(UInt64(number)))")
            key.withUnsafeBytes { _ = map.set($0, $0, revision: revision, keeping: &history) }
        }
        var leavesWithLineages: Int {
            var walk = LeafWalk(map)
            var count = 0
            while let leaf = walk.leaf {
                count += leaf.records.lineages.isEmpty ? 0 : 1
                walk.pass(upTo: leaf.count)
            }
            return count
        }
        for number in 0..<1_000 { write(number, UInt64(number)) }
        #expect(leavesWithLineages == 0)
        write(500, 1_000)
        #expect(leavesWithLineages == 1)
        let all = map.all
        #expect(all[500].lineage == Lineage(created: 500, version: 2) && all[500].modified == 1_000)
        #expect(all[499].lineage == .new(499) && all[501].lineage == .new(501))
        map.checkInvariants()
    }

    @Test("what throws in the making of a record changes nothing")
    func throwing() {
        struct No: Error {}
        var map = OrderedMap()
        for number in 0..<200 as Range<UInt64> {
            let key = Bytes(utf8: "\(number)")
            map.update(key) { _ in record(key, number) }
        }
        let before = map.all.map(\.key)
        for key in ["17", "not there"] as [Bytes] {
            #expect(throws: No.self) { try map.update(key) { _ throws(No) in throw No() } }
        }
        #expect(map.all.map(\.key) == before && map.count == 200)
        map.checkInvariants()
    }
}
