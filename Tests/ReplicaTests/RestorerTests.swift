import Base
import Consensus
import Keyspace
import LogFormat
import Storage
import Testing
import VirtualDisk

@testable import Replica

@Suite("Replay during recovery") struct RestorerTests {
    private static let configuration = Configuration(members: [.init(id: 1, name: "n1", address: "h:1")])
    private let disk = VirtualDisk()
    private var limits = VirtualMember.storageLimits

    init() throws {
        // The tail is the last entry alone.
        limits.tailBytes = 0
        _ = try Storage.make(Identity(member: 1, name: "n1"), in: disk, limits: limits)
    }

    private func recover(_ restorer: Restorer? = nil) throws -> Recovered {
        guard case .member(let recovered) = try Storage.recover(from: disk, limits: limits, replayer: restorer) else {
            preconditionFailure("a blank disk")
        }
        return recovered
    }

    /// Each entry appends its term to one key.
    private func write(_ indexes: ClosedRange<UInt64>, term: Term, committed: Index, kind: Entry.Kind = .command) throws {
        let isMark = kind == .noOperation
        let data = isMark ? Bytes() : Command.single(.append(key: "k", suffix: Bytes(utf8: "\(term)"))).encode()
        let version = isMark ? Entry.snapshotMarkVersion : 1
        let entries = indexes.map { Entry(term: term, index: Index($0), kind: kind, timeMs: 1, version: version, data: data) }
        let before = try recover()
        let cut: Index? = entries[0].index <= before.lastIndex ? entries[0].index : nil
        _ = try Storage.rewrite(before, in: disk, limits: limits) {
            $0.note(committed: committed)
            $0.write(token: 1, hardState: HardState(term: term), truncateFrom: cut, entries: entries)
        }
    }

    /// The key's value before the first turn, and the snapshot that is due: its index, and how many revisions old it is.
    private func start(from recovered: Recovered? = nil, _ restorer: Restorer = Restorer()) throws -> (value: Value?, mark: [UInt64]?) {
        let recovered = try recovered ?? recover(restorer)
        let log = WriteAheadLog(recovered, limits: limits, now: .zero)
        let replica = try Replica(
            recovered, on: log, from: disk, first: Self.configuration, seed: 1, storageLimits: limits, restorer: restorer, now: .zero)
        let head = replica.snapshotter.marked?.encoder.head
        let revision = replica.core.keyspace.revision
        return (replica.core.keyspace.value(of: "k").value, head.map { [$0.index.rawValue, revision - $0.revision] })
    }

    @Test func appliesOnlyCommittedEntriesBeforeTheTail() throws {
        try write(1...6, term: 1, committed: 2)
        #expect(try start().value == .data("11"))
        try write(4...7, term: 2, committed: 7)
        #expect(try start().value == .data("111222"))
    }

    @Test func stopsAtAnEntryThatCannotBeApplied() throws {
        try write(1...2, term: 1, committed: 2)
        try write(3...3, term: 1, committed: 3, kind: Entry.Kind(rawValue: 99))
        try write(4...7, term: 1, committed: 7)
        #expect(try start().value == .data("11"))
    }

    @Test func keepsTheStoreOfASnapshotMark() throws {
        try write(1...2, term: 1, committed: 2)
        try write(3...3, term: 1, committed: 3, kind: .noOperation)
        try write(4...8, term: 1, committed: 8)
        #expect(try start().mark == [3, 4])
    }

    @Test func discardsWhatRecoveryDoesNotConfirm() throws {
        try write(1...4, term: 1, committed: 4)
        let restorer = Restorer()
        _ = try recover(restorer)
        let other = try Storage.rewrite(try recover(), in: disk, limits: limits) {
            $0.write(token: 1, hardState: nil, truncateFrom: 1, entries: [])
        }
        #expect(try start(from: other, restorer).value == nil)
    }
}
