import Base
import Testing

@testable import Keyspace

@Suite("The price of old values")
struct RebuildTests {
    private static let keys: [Bytes] = ["a", "b", "c"]
    private static let valueBytes = 4_000
    /// The first version of each key is 14 deltas away from a whole one.
    private static let first: UInt64 = 2

    private static func value(of key: Int, version: Int, isSimilar: Bool) -> Value {
        var random = SplitMix64(seed: UInt64(isSimilar ? key : 1_000 * version + key))
        var bytes = (0..<valueBytes).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        bytes[0] = UInt8(9 - key)
        bytes[100] = UInt8(version)
        return .data(Bytes(bytes))
    }

    private static func apply(_ command: Command, allowance: Int? = nil, to store: inout Keyspace) throws -> Outcome {
        try store.apply(entry(command, allowance: allowance, after: store.appliedIndex), wantsResult: true)
    }

    private static func entry(_ command: Command, allowance: Int? = nil, after index: Index) -> Entry {
        let data = Command.fold(command.encode(), awaited: 0, allowance: allowance ?? 400_000)
        return Entry(term: 1, index: index.next, kind: .command, timeMs: 0, version: Command.allowingVersion, data: data)
    }

    private static func store(isSimilar: Bool) throws -> Keyspace {
        var store = Keyspace()
        let level = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 0, data: FeatureLevel.newest.encode())
        _ = try store.apply(level, wantsResult: false)
        for version in 0..<20 {
            let sets = keys.indices.map { Operation.set(key: keys[$0], value: value(of: $0, version: version, isSimilar: isSimilar)) }
            _ = try apply(.transaction(Transaction(sets)), to: &store)
        }
        return store
    }

    private static func range(_ content: RangeQuery.Content, limit: UInt64 = 0, by target: RangeQuery.Order.Target? = nil) -> Operation {
        var query = RangeQuery(.prefix(""), at: first, limit: limit, content)
        query.order = target.map { RangeQuery.Order(by: $0) }
        return .range(query)
    }

    private static var filtered: Operation {
        var query = RangeQuery(.prefix(""), at: first)
        query.modified = RangeQuery.Revisions(from: 10)
        return .range(query)
    }

    /// With the number of values that each must rebuild.
    private static let reads: [(Operation, Int)] = [
        (.past(first, .strlen(key: "a")), 0), (.past(first, .keys(prefix: "", startAfter: "", limit: 0)), 0),
        (range(.count), 0), (range(.keysAlone), 0), (range(.keysAlone, by: .modified), 0), (filtered, 0),
        (.range(RangeQuery(.key("a"), at: first, .keysAlone)), 0), (.range(RangeQuery(.key("a"), at: first)), 1),
        (.past(first, .get(key: "a")), 1), (range(.values), 3), (range(.values, limit: 1), 1), (range(.values, limit: 1, by: .version), 1),
        (range(.keysAlone, by: .value), 3), (range(.values, limit: 1, by: .value), 4),
    ]

    @Test("Reads and entries rebuild only the values that they need, and are charged for them", arguments: [false, true], reads)
    func charges(isSimilar: Bool, read: (operation: Operation, values: Int)) throws {
        var store = try Self.store(isSimilar: isSimilar)
        var unrelated = try Self.store(isSimilar: false)
        let expected = isSimilar ? read.values * 14 * Self.valueBytes : 0
        let write = Command.transaction([read.operation, .delete(key: "none")])
        for command in [Command.single(read.operation), .transaction([read.operation]), write] {
            func work(in store: inout Keyspace) throws -> (work: Int, size: Int) {
                var work = -store.work
                let outcome = command.isReadOnly ? store.read(command, work: &work) : try Self.apply(command, to: &store)
                return (work + store.work, outcome.size)
            }
            let before = store.rebuilds.bytes.rebuilt
            if expected > 0 { #expect(store.mayRebuild(moreThan: expected - 1, for: command) == true) }
            #expect(store.mayRebuild(moreThan: 6 * 14 * Self.valueBytes, for: command) == false)
            let found = try work(in: &store)
            let plain = try work(in: &unrelated)
            #expect(store.rebuilds.bytes.rebuilt - before == expected)
            #expect(found.size == plain.size && found.work == plain.work + expected / Keyspace.copiedBytesPerWork)
        }
    }

    @Test("Old values come back whole, also in their own order")
    func results() throws {
        let store = try Self.store(isSimilar: true)
        let values = Self.keys.indices.map { Self.value(of: $0, version: 0, isSimilar: true) }
        guard case .single(.range(let page)) = store.read(.single(Self.range(.values, by: .value))).result else {
            Issue.record("a range gives a page")
            return
        }
        #expect(page.entries.map(\.value) == values.reversed())
        #expect(store.read(.single(.past(Self.first, .strlen(key: "a")))).result == .single(.length(UInt64(Self.valueBytes))))
    }

    @Test("An entry needs the same allowance whether or not a member holds deltas", arguments: reads)
    func allowance(read: (operation: Operation, values: Int)) throws {
        var similar = try Self.store(isSimilar: true)
        var unrelated = try Self.store(isSimilar: false)
        let write = Command.transaction([read.operation, .delete(key: "none")])
        for allowance in stride(from: 480, through: 1_100, by: 7) {
            let needed = try Self.apply(write, allowance: allowance, to: &similar).neededAllowance
            #expect(try Self.apply(write, allowance: allowance, to: &unrelated).neededAllowance == needed)
        }
    }

    @Test("An entry that rebuilds much is long only where the values are deltas", arguments: [false, true])
    func longEntry(isSimilar: Bool) throws {
        let store = try Self.store(isSimilar: isSimilar)
        for (read, isLong) in [(Self.range(.values), isSimilar), (Self.range(.keysAlone), false)] {
            let entry = Self.entry(.transaction([read, .delete(key: "none")]), after: store.appliedIndex)
            #expect(store.isLong(entry, leasedKeys: 0, rebuiltBytes: 100_000) == isLong)
        }
    }
}
