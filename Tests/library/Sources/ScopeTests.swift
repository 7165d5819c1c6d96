import Foundation
import SwiftwaterClient
import Testing

private struct Seeded: RandomNumberGenerator {
    var state: UInt64

    /// SplitMix64.
    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        let first = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
        let second = (first ^ (first >> 27)) &* 0x94D0_49BB_1331_11EB
        return second ^ (second >> 31)
    }
}

/// Makes random calls, either through a scope or with the prefix written out. Results are text, with keys relative to the prefix.
private struct Caller {
    static let kinds = 20
    private static let names: [[UInt8]] = [[97], [98], [97, 47, 98], [0], [255], [255, 255], [99, 200]]

    let store: Scope<Value>
    /// Empty for the scope.
    let prefix: [UInt8]
    /// The first key after the prefix.
    let end: Key
    var random: Seeded

    private func full(_ name: [UInt8]) -> Key { Key(prefix + name) }
    private func show(_ key: Key) -> String { "\(Array(key.data.dropFirst(prefix.count)))" }
    private func show(_ entry: Entry?) -> String { entry.map { "\(show($0.key)) \($0.value) \($0.version) \($0.lease != nil)" } ?? "nil" }

    private func show(_ outcome: Transaction) -> String {
        let results = outcome.results.map { result in
            switch result {
            case .got(let entries): "\(entries.map(show))"
            case .transacted(let inner): show(inner)
            default: "\(result)"
            }
        }
        return "\(outcome.succeeded) \(results)"
    }

    private mutating func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
    private mutating func key() -> Key { full(Self.names[pick(Self.names.count)]) }
    private mutating func value() -> Value { "\(pick(5))" }

    private mutating func range() -> KeyRange {
        let bounds = [key(), key()].sorted()
        let ranges: [KeyRange] = [
            .key(bounds[0]), .prefix(bounds[0]), .prefix(full([])), .span(bounds[0], before: bounds[1]), .span(bounds[0], before: end),
            .span(full([]), before: bounds[1]), .span(full([]), before: end),
        ]
        return ranges[pick(ranges.count)]
    }

    private mutating func condition() -> Condition {
        [.absent(range()), .value(of: range(), .isLessThan, value()), .version(of: range(), .isGreaterThan, 1)][pick(3)]
    }

    private mutating func operation() -> Transaction.Operation {
        let key = key()
        switch pick(12) {
        case 0: return .delete(.prefix(key))
        case 1: return prefix.isEmpty || end == "" ? .delete(from: key) : .delete(.span(key, before: end))
        case 2: return prefix.isEmpty ? .delete(before: key) : .delete(.span(full([]), before: key))
        case 3: return prefix.isEmpty ? .deleteAll : .delete(.prefix(full([])))
        case 4: return .transact(if: [condition()], then: [operation()], else: [operation()])
        case 5: return .increment(key, max: 4)
        case 6: return .append(bytes: [49], to: key)
        case 7, 8: return .get(range(), limit: [nil, 1][pick(2)])
        default: return .set(key, to: value(), keepTTL: pick(2) == 0)
        }
    }

    mutating func call(_ kind: Int) async throws -> String {
        let key = key()
        let range = range()
        let value = value()
        let limit = [nil, 2][pick(2)]
        let after = [nil, self.key()][pick(2)]
        do {
            switch kind {
            case 0: return show(try await store.get(key))
            case 1: return "\(try await store.getMany([key, self.key()]).map(show))"
            case 2: return "\(try await store.exists(key)) \(try await store.length(of: key))"
            case 3: return "\(try await store.set(key, to: value, expires: .after(.seconds(600))) > 0)"
            case 4: return "\(try await store.set(key, to: value, keepTTL: true) > 0)"
            case 5: return "\(try await store.set(key, to: value, if: condition()) != nil)"
            case 6: return "\(try await store.append(bytes: [49], to: key)) \(try await store.append(item: "x", to: self.key()))"
            case 7: return "\(try await store.increment(key, min: 0, max: 4))"
            case 8: return String(describing: try await store.delete(key))
            case 9: return "\(try await store.renew(key)) \(try await store.timeToLive(of: key) == .permanent)"
            case 10: return "\(try await store.list(range, startAfter: after, limit: limit).entries.map(show))"
            case 11: return "\(try await store.entries(in: range, startAfter: after, limit: limit).all().map(show))"
            case 12: return "\(try await store.keys(in: range, startAfter: after).all().map(show)) \(try await store.count(range))"
            case 13, 14: return show(try await store.transact(if: [condition()], then: [operation(), operation()], else: [operation()]))
            default: return try await callWithBlock(kind, key, range, value, limit)
            }
        } catch let error as SwiftwaterError where error.code == .failedPrecondition {
            return "refused: \(error.reason?.rawValue ?? "")"
        }
    }

    private mutating func callWithBlock(_ kind: Int, _ key: Key, _ range: KeyRange, _ value: Value, _ limit: Int?) async throws -> String {
        let other = self.key()
        let me = self
        switch kind {
        case 15:
            return try await store.atomically { tx in
                let read = try await tx.getMany([key, other])
                try tx.delete(other)
                try tx.set(key, to: value, keepTTL: true)
                let sum = try await tx.increment(key)
                return "\(read) \(sum) \(try await tx.range(range, limit: limit).map { "\(me.show($0.key)) \($0.value)" })"
            }
        case 16:
            let name = full(Array("lock".utf8))
            return try await store.withLock(name, value: value) { lock in
                let holder = try #require(await me.store.holders(of: name).first { _ in true } ?? nil)
                return "\(holder.key == lock.key) \(holder.value) \(try await me.store.set(key, to: value, if: .held(lock)) != nil)"
            }
        case 17:
            return try await store.withView(of: range) { view in
                try await me.store.set(key, to: value)
                try await view.sync()
                let followed = try await me.store.follow(range).first { _ in true }
                return "\(view.listing.entries.map(me.show)) \(me.show(view[key])) \(followed?.entries.map(me.show) ?? [])"
            }
        case 18:
            let all = KeyRange.span(full([]), before: end)
            let listing = try await store.list(all)
            try await store.set(key, to: value)
            let change = try #require(await store.changes(of: all, after: listing, withPrevious: true).first { _ in true })
            return "\(show(change.key)) \(show(change.entry)) \(String(describing: change.previous))"
        default:
            return try await store.register(key, value: value) { me.show(try await me.store.get(key)) }
        }
    }
}

private struct Order: Codable, Equatable {
    var item: String
    var count = 1
}

extension Library {
    @Test(
        "Random calls through a scope agree with those that write out the prefix, and reach no other key",
        arguments: [(Key("shop/"), Key("shop0")), (Key([115, 255]), Key([116])), (Key([255, 255]), Key(""))])
    func scopeAgreesWithPrefix(prefix: Key, end: Key) async throws {
        let seed = ProcessInfo.processInfo.environment["SWIFTWATER_SEED"].flatMap(UInt64.init) ?? UInt64(prefix.data.reduce(0, ^))
        let neighbours = [Key("a"), Key([0]), Key(prefix.data.dropLast()), end].filter { $0 != "" }
        try await Cluster.run { _, first in
            try await Cluster.run { _, second in
                for client in [first, second] { try await client.transact(then: (neighbours + [prefix]).map { .set($0, to: "1") }) }
                let before = try await first.getMany(neighbours)
                let nested = try first.scope(Key(prefix.data.prefix(1))).scope(Key(prefix.data.dropFirst()))
                var scoped = Caller(store: nested, prefix: [], end: "", random: Seeded(state: seed))
                var plain = Caller(store: second.asScope, prefix: Array(prefix.data), end: end, random: Seeded(state: seed))
                var order = Seeded(state: seed)
                for (step, kind) in (0..<6 * Caller.kinds).map({ $0 % Caller.kinds }).shuffled(using: &order).enumerated() {
                    let result = try await scoped.call(kind)
                    let expected = try await plain.call(kind)
                    try #require(result == expected, "seed \(seed), step \(step), kind \(kind)")
                }
                #expect(try await first.getMany(neighbours) == before)
                let keys = try await first.keys(in: .prefix("")).all()
                #expect(try await second.keys(in: .prefix("")).all() == keys)
            }
        }
    }

    @Test("A scope refuses an empty prefix, bound, key or name")
    func emptyInScope() async throws {
        try await Cluster.run { _, client in
            let shop = try client.scope("shop/")
            try await client.set("shop/", to: "kept")
            await expect(.invalidArgument) { try shop.scope("") }
            await expect(.invalidArgument) { try await shop.get("") }
            await expect(.invalidArgument) { try await shop.delete("") }
            await expect(.invalidArgument) { try await shop.withLock("") { _ in } }
            await expect(.invalidArgument) { try await shop.atomically { try $0.delete("") } }
            for mistake: Transaction.Operation in [.delete(.prefix("")), .delete(from: ""), .delete(.span("a", before: ""))] {
                await expect(.invalidArgument) { try await shop.transact(then: [.transact(if: [], then: [mistake])]) }
            }
            #expect(try await client.get("shop/")?.value == "kept")
        }
    }

    @Test("A value that does not decode is an error that names its key, and ends no view")
    func typedValues() async throws {
        try await Cluster.run { _, client in
            let orders = try client.scope("orders/", values: .json(Order.self))
            try await orders.withView(of: .prefix("")) { view in
                try await client.set("orders/bad", to: "{")
                try await client.withLock("door") { lock in
                    try await orders.atomically(fence: .held(lock)) { try $0.set("good", to: Order(item: "a/b")) }
                }
                try await view.sync()
                #expect(try view["good"]?.value == Order(item: "a/b"))
                let error = try #require(throws: SwiftwaterError.self) { try view["bad"]?.value }
                #expect(error.reason == .undecodable && error.message.contains("orders/bad"))
            }
            #expect(try await client.get("orders/good")?.value == #"{"count":1,"item":"a/b"}"#)
            #expect(try await orders.set("good", to: Order(item: "c"), if: .value(of: "good", .equals, Order(item: "a/b"))) != nil)
        }
    }
}
