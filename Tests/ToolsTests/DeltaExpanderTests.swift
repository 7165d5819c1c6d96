import Base
import Keyspace
import Testing

@testable import Migrate

@Suite("Deltas in inspect")
struct DeltaExpanderTests {
    private func value(_ family: Int, _ edit: Int = 0) -> Bytes {
        Bytes(utf8: (0..<200).map { "\($0 == edit ? 0 : ($0 + 1) * (7919 + family * 104_729))," }.joined())
    }

    private func command(_ value: Bytes, after revision: UInt64) -> Command {
        let isUnchanged = Condition(.key("k"), .equal, .modified(revision))
        return .transaction(Transaction(if: [isUnchanged], [.set(key: "k", value: .data(value))], otherwise: []))
    }

    /// A compare-and-put; a delta if it has a `base`.
    private func entry(_ value: Bytes, after revision: UInt64, base: Bytes? = nil) throws -> Entry {
        let bytes = command(value, after: revision).encode()
        let put = try #require(CompareAndPut(Command.fold(bytes, awaited: 0), version: Command.neededVersion(bytes)))
        let whole = Entry(term: 1, index: 1, kind: .command, timeMs: 1, version: put.version, data: put.command)
        guard let base else { return whole }
        return whole.carrying(try #require(DeltaCommand.encode(put, against: base)), version: DeltaCommand.version)
    }

    private func expanded(_ log: [Entry]) -> [Command?] {
        var expander = DeltaExpander { nil }
        expander.announce(log)
        return log.map { expander.command(of: $0) }
    }

    @Test("Values of lost races hide no base, however many there are", arguments: [1, 100])
    func races(losers: Int) throws {
        var log = [try entry(value(0), after: 0), try entry(value(0, 1), after: 1, base: value(0))]
        for loser in 1...losers { log.append(try entry(value(loser), after: UInt64(1 + loser % 2))) }
        log += [try entry(value(0, 2), after: 2, base: value(0, 1)), try entry(value(0, 3), after: 3, base: value(0, 2))]
        #expect(expanded(log).suffix(2) == [command(value(0, 2), after: 2), command(value(0, 3), after: 3)])
    }

    @Test("A delta whose base is gone has no value, and hides no later base")
    func lostBase() throws {
        let log = [
            try entry(value(1), after: 2), try entry(value(0, 1), after: 1, base: value(0)),
            try entry(value(1, 1), after: 3, base: value(1)),
        ]
        #expect(expanded(log) == [nil, nil, command(value(1, 1), after: 3)])
    }
}
