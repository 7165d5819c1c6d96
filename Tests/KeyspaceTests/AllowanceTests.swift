import Base
import Testing

@testable import Keyspace

extension Keyspace {
    @discardableResult
    mutating func run(_ command: Command, allowance: Int, session: UInt64 = 0, sequence: UInt64 = 0, awaited: UInt64 = 0) throws -> Outcome
    {
        let entry = Entry(
            term: 1, index: appliedIndex.next, kind: .command, timeMs: 1, sessionID: session, sequence: sequence,
            version: Command.allowingVersion, data: Command.fold(command.encode(), awaited: awaited, allowance: allowance))
        return try apply(entry, wantsResult: true)
    }

    @discardableResult
    fileprivate mutating func run(_ kind: Entry.Kind, _ data: Bytes) throws -> Outcome {
        try apply(Entry(term: 1, index: appliedIndex.next, kind: kind, timeMs: 1, data: data), wantsResult: true)
    }

    fileprivate mutating func openSession() throws -> UInt64 {
        if case .session(let id) = try run(.openSession, SessionLimits().encode()).result { id } else { 0 }
    }
}

@Suite struct AllowanceTests {
    private static let large = Value.data(Bytes([UInt8](repeating: 0, count: 200 << 10)))

    /// 5,000 short keys under "k", a large value at revision 2, and a long list.
    private static func store() throws -> Keyspace {
        var space = Keyspace()
        try space.run(.featureLevel, FeatureLevel.newest.encode())
        try space.run(.set(key: "large", value: large))
        try space.run(.set(key: "list", value: .list(ItemList([Bytes](repeating: "", count: 10_000)))))
        try space.run(.transaction(Transaction((0..<5_000).map { .set(key: Bytes(utf8: "k\($0)"), value: .data("v")) })))
        return space
    }

    private static func after(_ step: Operation) -> Command { .transaction([.set(key: "a", value: .data("v")), step]) }

    private static let costly: [Command] = [
        .single(.deleteRange(.prefix("k"))), .single(.deleteRange(.prefix("la"), wantsBefore: true)),
        .single(.put(KeyPut("large", nil, wantsBefore: true))), after(.deleteRange(.prefix("k"))),
        after(.range(RangeQuery(.prefix("k")))), after(.range(RangeQuery(.prefix("la")))),
        after(.keys(prefix: "k", startAfter: "", limit: 0)),
        after(.get(key: "large")), after(.get(key: "list")), after(.past(2, .get(key: "large"))), after(.append(key: "large", suffix: "s")),
        after(.transact([.range(RangeQuery(.prefix("k"), at: 4))])),
        .transaction([.put(KeyPut("large", nil)), .append(key: "large", suffix: "s")]),
        .transaction(Transaction(if: [Condition(.prefix("k"), .greater, .version(0))], [.set(key: "a", value: .data("v"))])),
    ]

    @Test("a write over its allowance changes nothing and costs little; twice its estimate is enough", arguments: costly.indices)
    func failsCheaply(number: Int) throws {
        var space = try Self.store()
        let (command, digest, work, written) = (Self.costly[number], space.digestOfEverything(), space.work, space.bytesWritten)
        #expect(command.needsAllowance(inSession: false))
        let outcome = try space.run(command, allowance: 400)
        #expect(outcome.neededAllowance ?? 0 > 400)
        #expect(try Outcome(decoding: outcome.encode()) == outcome)
        #expect(space.digestOfEverything() == digest)
        // A list counts with its JSON, which nobody writes for a failure.
        #expect(space.work - work < 4_000 && space.bytesWritten - written < 10 << 10)
        let estimate = space.work(ofWrite: command, most: .max)
        #expect(try space.run(command, allowance: 2 * estimate).neededAllowance == nil)
        #expect(space.revision == outcome.revision + 1)
    }

    @Test("the allowance stands between the awaited sequence and the command")
    func golden() {
        #expect(Command.fold(Command.single(.delete(key: "k")).encode(), awaited: 7, allowance: 400) == hex("07 90 03 01 04 01 6b"))
    }

    @Test("writes whose cost their own bytes bound need no allowance")
    func needless() {
        let delete = Command.single(.delete(key: "k"))
        let compared = Transaction(if: [Condition(.key("k"), .equal, .version(1))], [.set(key: "k", value: Self.large), .strlen(key: "k")])
        for command in [delete, .transaction(compared), .single(.append(key: "k", suffix: "s"))] {
            #expect(!command.needsAllowance(inSession: false))
        }
        #expect(delete.needsAllowance(inSession: true))
    }

    @Test("a session does not remember a write that was over its allowance, and applies a later attempt once")
    func session() throws {
        var space = try Self.store()
        let (session, command) = (try space.openSession(), Self.after(.get(key: "large")))
        #expect(try space.run(command, allowance: 400, session: session, sequence: 1).neededAllowance != nil)
        #expect(space.answer(to: 1, in: session) == nil)
        let first = try space.run(command, allowance: 100_000, session: session, sequence: 1)
        #expect(first.hasValues)
        #expect(try space.run(command, allowance: 400, session: session, sequence: 1).neededAllowance != nil)
        #expect(try space.run(command, allowance: 100_000, session: session, sequence: 1) == first)
        #expect(space.revision == first.revision)
    }

    @Test("a write over its allowance still gives up earlier requests, and a snapshot keeps that")
    func givenUp() throws {
        var space = try Self.store()
        let (session, command) = (try space.openSession(), Self.after(.get(key: "large")))
        try space.run(command, allowance: 400, session: session, sequence: 5, awaited: 5)
        let restored = try Restored(joined(space.frozen().chunks())).contents
        #expect(restored.sessions == space.contents.sessions)
        #expect(
            space.answer(to: 4, in: session)?.result == .failed(OperationFailure(operation: 0, reason: .sequenceForgotten(sequence: 4))))
        #expect(try space.run(command, allowance: 100_000, session: session, sequence: 5, awaited: 5).hasValues)
    }

    @Test("a forged entry with sequence 0 is refused")
    func sequenceZero() throws {
        var space = try Self.store()
        let session = try space.openSession()
        let outcome = try space.run(Self.after(.ping), allowance: 400, session: session, sequence: 0, awaited: 5)
        #expect(outcome.result == .failed(OperationFailure(operation: 0, reason: .sequenceForgotten(sequence: 0))))
    }

    @Test("a short write with the id of a request with a long answer does not get that answer")
    func misusedID() throws {
        var space = try Self.store()
        let session = try space.openSession()
        try space.run(Self.after(.get(key: "large")), allowance: 100_000, session: session, sequence: 1)
        let set = Command.single(.set(key: "a", value: .data("v"))).encode()
        let entry = Entry(term: 1, index: space.appliedIndex.next, kind: .command, timeMs: 1, sessionID: session, sequence: 1, data: set)
        let refusal = OperationFailure(operation: 0, reason: .answerForgotten(sequence: 1))
        #expect(try space.apply(entry, wantsResult: true).result == .failed(refusal))
    }

    private static func anyStep(_ samples: inout Samples, revision: UInt64) -> Operation {
        let (keys, earlier) = (
            KeyRange.prefix(samples.key()[0..<Int(samples.number(2))]), max(revision - samples.number(min(revision, 40)), 1)
        )
        var query = RangeQuery(keys, at: samples.number(2) * earlier, limit: samples.number(3))
        if samples.number(3) == 0 { query.order = .init(by: .value) }
        return switch samples.number(12) {
        case 0: .range(query)
        case 1: .past(earlier, .keys(prefix: "", startAfter: "", limit: 0))
        case 2 where samples.number(4) == 0: .deleteRange(keys, wantsBefore: samples.number(2) == 0)
        case 3: .append(key: samples.key(), suffix: Bytes([UInt8](repeating: 1, count: 700)))
        case 4: .transact(Transaction(if: [Condition(keys, .greater, .version(0))], [samples.operation()]))
        default: samples.operation()
        }
    }

    @Test("an allowance changes no answer but its own failure, and a member that starts from a snapshot fails the same", arguments: 1...8)
    func anyWrites(seed: UInt64) throws {
        var samples = Samples(seed: seed)
        var limited = Keyspace()
        var restored = Keyspace()
        var unlimited = Keyspace()
        try limited.run(.featureLevel, FeatureLevel.newest.encode())
        try unlimited.run(.featureLevel, FeatureLevel.newest.encode())
        let session = try limited.openSession()
        var failures = 0
        for number in 0..<2_000 {
            if number % 50 == 0 {
                let compaction = Compaction.encode(limited.revision - min(limited.revision - 1, 30))
                try limited.run(.compaction, compaction)
                try unlimited.run(.compaction, compaction)
                restored.contents = try Restored(joined(limited.frozen().chunks())).contents
            }
            let steps = (0...samples.number(4)).map { _ in Self.anyStep(&samples, revision: limited.revision) }
            let command = samples.number(4) > 0 ? .transaction(Transaction(steps)) : Command.transaction(PlainSetTests.comparing(&samples))
            let allowance = Int(samples.number(4) * 500 + samples.number(120))
            let (id, sequence) = (samples.number(2) * session, UInt64(number + 1))
            let outcome = try limited.run(command, allowance: allowance, session: id, sequence: sequence, awaited: sequence)
            #expect(try restored.run(command, allowance: allowance, session: id, sequence: sequence, awaited: sequence) == outcome)
            if let needed = outcome.neededAllowance {
                failures += 1
                #expect(needed > allowance)
            } else {
                #expect(try unlimited.run(command) == outcome)
            }
        }
        #expect((200..<1_000).contains(failures))
        #expect(limited.digestOfEverything() == unlimited.digestOfEverything())
    }
}
