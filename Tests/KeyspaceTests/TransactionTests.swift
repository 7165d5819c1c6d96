import Base
import Testing

@testable import Keyspace

extension Samples {
    mutating func condition() -> Condition {
        let keys: [KeyRange] = [.key(key()), .prefix(key()[0..<1]), .span(from: key(), before: key()), .span(from: key(), before: nil)]
        let targets: [Condition.Target] = [
            .value(value()), .version(number(4)), .created(number(2_000)), .modified(number(2_000)), .lease(number(2)),
        ]
        return Condition(keys[Int(number(4))], Condition.Relation.allCases[Int(number(4))], targets[Int(number(5))])
    }

    /// `depth`: how many transactions it stands in.
    mutating func transaction(depth: Int = 0) -> Transaction {
        func steps(_ samples: inout Samples) -> [Operation] {
            (0..<samples.number(4)).map { _ in
                depth < 4 && samples.number(5) == 0 ? .transact(samples.transaction(depth: depth + 1)) : samples.operation()
            }
        }
        return Transaction(if: (0..<number(3)).map { _ in condition() }, steps(&self), otherwise: steps(&self))
    }
}

@Suite struct TransactionTests {
    @Test(
        "the encoding of what version 3 adds, byte for byte",
        arguments: [
            (
                Transaction(
                    if: [Condition(.key("k"), .equal, .modified(7))], [.set(key: "k", value: .data("v"))], otherwise: [.get(key: "k")]),
                "03 01 01 016b 00 (equal) 04 (modified) 07  01 02 016b 00 0176  01 01 016b"
            ),
            (
                Transaction(
                    if: [
                        Condition(.span(from: "a", before: "c"), .greater, .value(.data("x"))),
                        Condition(.span(from: "a", before: nil), .notEqual, .version(300)),
                    ], []),
                "03 02  02 0161 0163 01 01 00 0178  03 0161 03 02 ac02  00 00"
            ),
            (Transaction([.transact([.ping])]), "03 00 01 09 (transact) 00 01 08 00  00"),
            (Transaction([.ping]), "02 01 08"),
        ] as [(Transaction, String)])
    func golden(transaction: Transaction, bytes: String) throws {
        let command = Command.transaction(transaction)
        #expect(command.encode(headroom: 0) == hex(bytes))
        #expect(Command.single(.transact(transaction)).encode() == command.encode())
        #expect(try Command(decoding: Command.fold(hex(bytes), awaited: 0), version: 3) == command)
        #expect(Command.neededVersion(command.encode()) == (bytes.hasPrefix("03") ? 3 : 1))
    }

    @Test("what is written is read back, by version 3 alone where it says more than the others can")
    func roundTrip() throws {
        var samples = Samples(seed: 5)
        var conditional = 0
        for _ in 0..<2_000 {
            let command = Command.transaction(samples.transaction())
            let bytes = command.encode()
            #expect(try Command(decoding: Command.fold(bytes, awaited: 9), version: 3) == command)
            guard Command.neededVersion(bytes) == 3 else { continue }
            conditional += 1
            #expect(throws: Command.Failure.unknownForm(3)) { try Command(decoding: bytes, version: 1) }
            #expect(throws: Command.Failure.unknownForm(3)) { try Command(decoding: Command.fold(bytes, awaited: 9), version: 2) }
        }
        #expect(conditional > 1_000)
        #expect(throws: Command.Failure.unknownOperation(9)) { try Command(decoding: hex("00 01 09 00 01 08 00"), version: 3) }
    }

    @Test("any bytes are either a command of version 3 or a failure", arguments: 1...2 as ClosedRange<UInt64>)
    func fuzz(seed: UInt64) throws {
        var samples = Samples(seed: seed)
        var understood = 0
        for _ in 0..<6_000 {
            var bytes = Command.fold(Command.transaction(samples.transaction()).encode(), awaited: 1).array
            samples.random.mutate(&bytes)
            guard let command = try? Command(decoding: Bytes(bytes), version: 3) else { continue }
            understood += 1
            #expect(try Command(decoding: Command.fold(command.encode(), awaited: 0), version: 3) == command)
        }
        #expect(understood > 300, "the mutations are to leave some of it whole")
    }

    @Test("transactions stand in one another ten deep and no deeper, in commands and in answers")
    func depth() throws {
        func nested(_ levels: Int) -> Command {
            var transaction: Transaction = [.ping]
            for _ in 1..<levels { transaction = [.transact(transaction)] }
            return .transaction(transaction)
        }
        let deepest = Command.fold(nested(10).encode(), awaited: 0)
        #expect(try Command(decoding: deepest, version: 3) == nested(10))
        var space = Keyspace()
        let outcome = try space.run(nested(10))
        #expect(try Outcome(decoding: outcome.encode()) == outcome)
        #expect(throws: Command.Failure.self) { try Command(decoding: Command.fold(nested(11).encode(), awaited: 0), version: 3) }
        // Without a limit these would end the stack.
        let command: [UInt8] = [0, 3] + [[UInt8]](repeating: [0, 1, 9], count: 200_000).joined()
        #expect(throws: Command.Failure.tooDeep(at: 31)) { try Command(decoding: Bytes(command), version: 3) }
        let answer: [UInt8] = [1, 0, 2, 1] + [[UInt8]](repeating: [9, 1], count: 200_000).joined()
        #expect(throws: Command.Failure.tooDeep(at: 23)) { try Outcome(decoding: Bytes(answer)) }
    }

    @Test("decoding stops at ten times the steps that a leader accepts, in however many lists they stand")
    func tooManySteps() throws {
        let pings = Transaction(Array(repeating: .ping, count: Command.mostElements / 2))
        func decode(_ transaction: Transaction) throws(Command.Failure) -> Command {
            try Command(decoding: Command.fold(Command.transaction(transaction).encode(), awaited: 0), version: 3)
        }
        #expect(try decode(pings) == .transaction(pings))
        #expect(throws: Command.Failure.tooManyElements(at: 50_014)) { try decode([.transact(pings), .transact(pings)]) }
    }

    @Test("the digest of a keyspace follows whatever a transaction writes, in whichever branch")
    func digest() throws {
        var samples = Samples(seed: 11)
        var space = Keyspace()
        space.startDigest()
        for _ in 0..<1_500 {
            try space.run(.transaction(samples.transaction()))
            #expect(space.digested == space.digestOfEverything())
        }
        #expect(space.count > 10)
    }

    @Test("one that only reads gives the same answer as an entry and as a read")
    func reads() throws {
        var samples = Samples(seed: 12)
        var space = Keyspace()
        var read = 0
        for _ in 0..<3_000 {
            let command = Command.transaction(samples.transaction())
            guard command.isReadOnly else {
                try space.run(command)
                continue
            }
            read += 1
            let outcome = space.read(command)
            #expect(try space.run(command, version: Command.conditionalVersion) == outcome)
        }
        #expect(read > 100 && space.revision > 500)
    }
}

@Suite struct TransactionRefusalTests {
    private func judge(_ transaction: Transaction, _ space: borrowing Keyspace) -> Failure? {
        space.refusal(for: .transaction(transaction), limits: RefusalTests.limits)
    }

    private func data(_ count: Int) -> Value { .data(Bytes([UInt8](repeating: 1, count: count))) }

    @Test("both branches, their comparisons and all within them count together")
    func counts() {
        let space = Keyspace()
        let exists = Condition(.key("k"), .greater, .created(0))
        func pings(_ count: Int) -> [Operation] { Array(repeating: .ping, count: count) }
        let full = Transaction(if: [exists], pings(5_000), otherwise: [.transact(Transaction(if: [exists], pings(4_997)))])
        #expect(judge(full, space) == nil)
        var over = full
        over.otherwise.append(.ping)
        #expect(judge(over, space)?.message == "a transaction of 10001 operations; at most 10000 are allowed")
        let listing = Operation.keys(prefix: "", startAfter: "", limit: 0)
        let lists = Transaction(if: [exists], Array(repeating: listing, count: 5), otherwise: [.transact([listing])])
        #expect(judge(lists, space) == nil)
        over = lists
        over.otherwise += Array(repeating: listing, count: 5)
        #expect(judge(over, space)?.code == .resourceExhausted)
    }

    @Test("each branch is judged from the same beginning, and what follows from the larger of what they leave")
    func sizes() throws {
        var space = Keyspace()
        try space.run(.set(key: "k", value: data(95)))
        let exists = Condition(.key("k"), .greater, .created(0))
        let six = Operation.append(key: "k", suffix: "123456")
        #expect(judge(Transaction(if: [exists], [.delete(key: "k"), six], otherwise: [.get(key: "k")]), space) == nil)
        #expect(
            judge(Transaction(if: [exists], [.delete(key: "k")], otherwise: [.ping, six]), space)?.message
                == #"otherwise, operation 2: the value of "k" would be 101 bytes; the limit is 100"#)
        let shortened = Operation.transact(Transaction(if: [exists], [.delete(key: "k")], otherwise: [.set(key: "k", value: data(1))]))
        #expect(judge([shortened, six], space) == nil)
        let perhaps = Operation.transact(Transaction(if: [exists], [.delete(key: "k")]))
        #expect(judge([perhaps, six], space)?.code == .resourceExhausted, "the other branch leaves the key as it was")
    }

    @Test("a comparison has a key, and asks of a list only whether it is equal")
    func comparisons() {
        let space = Keyspace()
        let longer = Bytes([UInt8](repeating: 1, count: (64 << 10) + 1))
        func refusal(_ condition: Condition) -> String? { judge(Transaction(if: [condition], []), space)?.message }
        #expect(refusal(Condition(.key(""), .equal, .created(0))) == "comparison 1: the key is empty")
        for keys in [KeyRange.key(longer), .span(from: longer, before: nil), .span(from: "", before: longer)] {
            #expect(refusal(Condition(keys, .equal, .created(0)))?.hasSuffix("65537 bytes long; the limit is 65536") == true)
        }
        #expect(refusal(Condition(.prefix(""), .equal, .created(0))) == nil)
        for relation in Condition.Relation.allCases {
            let isKnown = relation == .equal || relation == .notEqual
            #expect((refusal(Condition(.key("k"), relation, .value(.list(["i"])))) == nil) == isKnown)
        }
    }
}
