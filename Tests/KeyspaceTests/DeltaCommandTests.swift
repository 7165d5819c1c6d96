import Base
import Testing

@testable import Keyspace

@Suite struct DeltaCommandTests {
    private let key: Bytes = "/registry/pods/a"

    private func value(_ generation: Int, size: Int = 500) -> Bytes {
        Bytes(utf8: (0..<size).map { "\($0 == generation ? 0 : $0 * 7919)," }.joined())
    }

    private func put(_ value: Bytes, after revision: UInt64, form: Int = 0) throws -> CompareAndPut {
        let otherwise: [Operation] = [[], [.get(key: key)], [.range(RangeQuery(.key(key)))]][form % 3]
        let isUnchanged = Condition(.key(key), .equal, .modified(revision))
        let command = Command.transaction(Transaction(if: [isUnchanged], [.set(key: key, value: .data(value))], otherwise: otherwise))
        let bytes = command.encode()
        let data = form < 3 ? Command.fold(bytes, awaited: 0) : Command.fold(bytes, awaited: 0, allowance: 100_000)
        return try #require(CompareAndPut(data, version: form < 3 ? Command.neededVersion(bytes) : Command.allowingVersion))
    }

    private func entry(_ index: Index, _ data: Bytes, version: UInt64, session: UInt64 = 0, sequence: UInt64 = 0) -> Entry {
        Entry(term: 1, index: index, kind: .command, timeMs: 1, sessionID: session, sequence: sequence, version: version, data: data)
    }

    private func store() throws -> Keyspace {
        var keyspace = Keyspace()
        let level = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: FeatureLevel.newest.encode())
        _ = try keyspace.apply(level, wantsResult: false)
        return keyspace
    }

    @Test("Deltas give the results and the store that whole values give, also when they fail or are repeated", arguments: [false, true])
    func sameAsWhole(inSession: Bool) throws {
        var whole = try store()
        var short = try store()
        let open = Entry(term: 1, index: 2, kind: .openSession, timeMs: 1, data: SessionLimits().encode())
        _ = try whole.apply(open, wantsResult: false)
        guard case .session(let id) = try short.apply(open, wantsResult: true).result else { throw CancellationError() }
        var dice = SplitMix64(seed: 1)
        var bases: [(value: Bytes, revision: UInt64)] = []
        var deltas = 0
        for generation in 1...300 {
            let base = dice.next(below: 4) == 0 && !bases.isEmpty ? bases[Int(dice.next(below: UInt64(bases.count)))] : bases.last
            let put = try put(value(generation), after: base?.revision ?? 0, form: generation % 6)
            let delta = base.flatMap { DeltaCommand.encode(put, against: $0.value) }
            if let delta {
                #expect(delta.count < put.command.count / 10)
                deltas += 1
            }
            for _ in 0...dice.next(below: 2) {
                let index = whole.appliedIndex.next
                let original = entry(index, put.command, version: put.version, session: inSession ? id : 0, sequence: UInt64(generation))
                let logged = delta.map { original.carrying($0, version: DeltaCommand.version) } ?? original
                #expect(Keyspace.objection(to: logged) == nil)
                #expect(try whole.apply(original, wantsResult: true) == short.apply(logged, wantsResult: true))
            }
            #expect(whole.digestOfEverything() == short.digestOfEverything())
            if short.value(of: key).value == .data(put.value) { bases.append((put.value, short.revision)) }
        }
        #expect(deltas == 299 && (150..<290).contains(bases.count))
    }

    @Test("Only a comparison that fixes the key's last change makes a compare-and-put")
    func otherComparisons() {
        for relation in Condition.Relation.allCases {
            for target in [Condition.Target.modified(300), .created(300), .version(300), .lease(300), .value(.data("v"))] {
                let transaction = Transaction(if: [Condition(.key(key), relation, target)], [.set(key: key, value: .data("v"))])
                let put = CompareAndPut(Command.fold(Command.transaction(transaction).encode(), awaited: 0), version: 3)
                #expect(put?.revision == (relation == .equal && target == .modified(300) ? 300 : nil))
            }
        }
    }

    @Test("A delta for another base changes nothing")
    func wrongBase() throws {
        var keyspace = try store()
        let first = try put(value(1), after: 0)
        _ = try keyspace.apply(entry(2, first.command, version: first.version), wantsResult: false)
        let data = try #require(DeltaCommand.encode(put(value(2), after: keyspace.revision), against: value(400)))
        #expect(throws: Keyspace.Unapplicable.damagedBase(index: 3)) {
            try keyspace.apply(entry(3, data, version: DeltaCommand.version), wantsResult: false)
        }
        #expect(keyspace.appliedIndex == 2 && keyspace.value(of: key).value == .data(value(1)))
    }

    @Test("A small entry that expands to a large value is charged for its size")
    func price() throws {
        var keyspace = try store()
        let first = try put(value(1, size: 100_000), after: 0)
        _ = try keyspace.apply(entry(2, first.command, version: first.version), wantsResult: false)
        let data = try #require(DeltaCommand.encode(put(value(2, size: 100_000), after: keyspace.revision), against: first.value))
        let before = (work: keyspace.work, written: keyspace.bytesWritten)
        _ = try keyspace.apply(entry(3, data, version: DeltaCommand.version), wantsResult: false)
        #expect(data.count < 200 && keyspace.work - before.work > 10_000 && keyspace.bytesWritten - before.written > 900_000)
    }

    @Test("A member lets a delta into its log only at its level, and only if it is well formed; no client can send one")
    func admission() throws {
        let data = try #require(DeltaCommand.encode(put(value(2), after: 2), against: value(1)))
        let delta = entry(3, data, version: DeltaCommand.version)
        #expect(Keyspace.objection(to: delta, at: .rootResets) == .unknown(kind: 2, version: 9))
        #expect(Keyspace.objection(to: entry(3, data[0..<20], version: DeltaCommand.version)) != nil)
        #expect(throws: Command.Failure.unknownVersion(9)) { try Command(decoding: data, version: DeltaCommand.version) }
    }

    @Test("A delta with any one byte changed gives its value or none")
    func mutations() throws {
        let data = try #require(DeltaCommand.encode(put(value(2), after: 2), against: value(1)))
        var refused = 0
        for place in 0..<data.count {
            for bit in 0..<8 {
                var bytes = data.withUnsafeBytes { Array($0) }
                bytes[place] ^= 1 << bit
                guard let delta = DeltaCommand(entry(3, Bytes(bytes), version: DeltaCommand.version)),
                    let command = delta.command(against: value(1))
                else {
                    refused += 1
                    continue
                }
                #expect(CompareAndPut(command, version: delta.outline.version)?.value == value(2))
            }
        }
        #expect(refused > 6 * data.count)
    }
}
