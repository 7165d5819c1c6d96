import Base
import Testing

@testable import Keyspace

@Suite struct RefusalTests {
    static let limits = Limits(valueSize: 100)

    func judge(_ command: Command, _ space: borrowing Keyspace) -> Failure.Code? {
        space.refusal(for: command, limits: Self.limits)?.code
    }

    func data(_ count: Int) -> Value { .data(Bytes([UInt8](repeating: 1, count: count))) }

    @Test("keys are 1 byte to 64 KiB")
    func keys() {
        let space = Keyspace()
        let longest = Bytes([UInt8](repeating: 1, count: 64 << 10))
        let longer = longest.appending("x")
        func every(_ key: Bytes) -> [Operation] {
            [
                .get(key: key), .strlen(key: key), .delete(key: key), .set(key: key, value: data(1)),
                .append(key: key, suffix: ""), .appendItem(key: key, item: ""),
            ]
        }
        for operation in every(Bytes()) + every(longer) {
            #expect(judge(.single(operation), space) == .invalidArgument, "\(operation)")
            #expect(judge(.transaction([.ping, operation]), space) == .invalidArgument)
        }
        for operation in every(longest) { #expect(judge(.single(operation), space) == nil) }
        #expect(judge(.single(.ping), space) == nil)
        #expect(judge(.single(.keys(prefix: "", startAfter: "", limit: 0)), space) == nil)
        #expect(judge(.single(.keys(prefix: longest, startAfter: longest, limit: 0)), space) == nil)
        #expect(judge(.single(.keys(prefix: longer, startAfter: "", limit: 0)), space) == .invalidArgument)
        #expect(judge(.single(.keys(prefix: "", startAfter: longer, limit: 0)), space) == .invalidArgument)
    }

    @Test("a value over the limit is refused, and so is an append that would leave one behind")
    func values() throws {
        var space = Keyspace()
        #expect(judge(.single(.set(key: "k", value: data(100))), space) == nil)
        #expect(judge(.single(.set(key: "k", value: data(101))), space) == .resourceExhausted)
        #expect(judge(.single(.append(key: "k", suffix: Bytes([UInt8](repeating: 1, count: 101)))), space) == .resourceExhausted)
        try space.run(.set(key: "k", value: data(95)))
        try space.run(.set(key: "l", value: .list([Bytes([UInt8](repeating: 97, count: 90))])))
        #expect(judge(.single(.append(key: "k", suffix: "12345")), space) == nil)
        #expect(judge(.single(.append(key: "k", suffix: "123456")), space) == .resourceExhausted)
        #expect(judge(.single(.appendItem(key: "l", item: "123456")), space) == nil)
        #expect(judge(.single(.appendItem(key: "l", item: "1234567")), space) == .resourceExhausted)
        // In a transaction, by what the operations before it leave behind.
        let six = Operation.append(key: "k", suffix: "123456")
        #expect(judge(.transaction([.delete(key: "k"), six]), space) == nil)
        #expect(judge(.transaction([.set(key: "k", value: data(94)), six]), space) == nil)
        #expect(judge(.transaction([.set(key: "k", value: data(95)), six]), space) == .resourceExhausted)
        #expect(
            judge(
                .transaction([
                    .append(key: "new", suffix: Bytes([UInt8](repeating: 1, count: 95))),
                    .append(key: "new", suffix: "123456"),
                ]), space) == .resourceExhausted)
        let refusal = space.refusal(for: .transaction([.ping, six]), limits: Self.limits)
        #expect(refusal?.message == #"operation 2: the value of "k" would be 101 bytes; the limit is 100"#)
    }

    @Test("items are UTF-8, transactions bounded, and the wrong kind of value is left to apply")
    func rest() throws {
        var space = Keyspace()
        #expect(judge(.single(.appendItem(key: "k", item: [0xff])), space) == .invalidArgument)
        #expect(judge(.transaction(Transaction(Array(repeating: .ping, count: 10_000))), space) == nil)
        #expect(judge(.transaction(Transaction(Array(repeating: .ping, count: 10_001))), space) == .invalidArgument)
        try space.run(.set(key: "k", value: data(1)))
        #expect(judge(.single(.appendItem(key: "k", item: "i")), space) == nil)
    }

    @Test("a transaction may list only so many keys, whatever the store holds now")
    func listings() throws {
        let space = Keyspace()
        func listing(_ limit: UInt64, _ times: Int) -> Command {
            .transaction(Transaction(Array(repeating: .keys(prefix: "a", startAfter: "", limit: limit), count: times)))
        }
        #expect(judge(listing(0, 10), space) == nil)
        #expect(judge(listing(0, 11), space) == .resourceExhausted)
        #expect(judge(listing(.max, 11), space) == .resourceExhausted)
        #expect(judge(listing(100, 1_000), space) == nil)
        #expect(judge(listing(101, 1_000), space) == .resourceExhausted)
        #expect(judge(.single(.keys(prefix: "", startAfter: "", limit: 0)), space) == nil)
        let refusal = space.refusal(for: listing(0, 700), limits: Limits())
        #expect(
            refusal?.message.contains("may list up to 7000000 keys; at most 100000 are allowed: give each 'keys' a smaller limit") == true)
    }

    @Test("a large value makes the read of its key costly")
    func largeValue() throws {
        var space = Keyspace()
        try space.run(.set(key: "large", value: data(200 << 10)))
        try space.run(.set(key: "small", value: data(100)))
        let reads: [Operation] = [.get(key: "large"), .range(RangeQuery(.key("large"))), .strlen(key: "large"), .get(key: "small")]
        #expect(reads.map { space.keys(seenBy: .single($0), most: 1_000) } == [400, 400, 0, 0])
    }

    @Test("a transaction that sorts or deletes keys is costlier than one that lists them")
    func weights() throws {
        var space = Keyspace()
        for number in 0..<9 { try space.run(.set(key: Bytes(utf8: "k\(number)"), value: data(1))) }
        var sorted = RangeQuery(.prefix("k"))
        sorted.order = .init(by: .value)
        let steps: [Operation] = [.range(RangeQuery(.prefix("k"))), .range(sorted), .deleteRange(.prefix("k"))]
        #expect(steps.map { space.keys(seenBy: .transaction(Transaction([$0])), most: 100_000) } == [10, 250, 200])
    }

    @Test("what transactions cost is counted, and is no part of the state")
    func work() throws {
        var space = Keyspace()
        for number in 0..<50 { try space.run(.set(key: Bytes(utf8: "\(number)"), value: data(1))) }
        let before = space.work
        let listing = Operation.keys(prefix: "", startAfter: "", limit: 0)
        try space.run(.transaction([.set(key: "x", value: data(1)), listing]), wantsResult: false)
        #expect(space.work - before == 10 + 10 + 51)
        var spent = 1
        _ = space.read(.transaction([listing, .ping]), work: &spent)
        #expect(spent == 1 + 10 + 51 + 10)
    }

    @Test("a limit decides what is proposed, never what an entry does")
    func applied() throws {
        var space = Keyspace()
        try space.run(.set(key: "", value: data(200)))
        try space.run(.append(key: "", suffix: "more"))
        #expect(space.length(of: "") == 204)
    }
}
