import Base
import Testing

@testable import Keyspace
@testable import Watch

@Suite("Watchers of large revisions")
struct LargeRevisionTests {
    /// In no order.
    private static let keys = (0..<3_000).map { Bytes(utf8: "k\($0 * 7 % 3_000)") }

    /// Watchers 0, 1, … are up to date when revision 3 deletes most keys and overwrites the others. It is compacted one turn later.
    private func hall(_ requests: [WatchRequest]) throws -> WatchersTests.Hall {
        var hall = try WatchersTests.Hall()
        try hall.write(Self.keys.map { .set(key: $0, value: .data(Bytes(repeatElement(1, count: 600)))) })
        for (id, request) in requests.enumerated() { hall.turn(.begin(WatchID(UInt64(id)), request, from: 3)) }
        try hall.write(Self.keys.enumerated().map { $0 % 5 == 0 ? .set(key: $1, value: .data($1)) : .delete(key: $1) })
        hall.turn()
        hall.space.contents.history.compact(to: 3)
        while hall.space.hasWaste { hall.space.sweep() }
        return hall
    }

    @Test("Each gets its own changes, though the revision is compacted meanwhile", arguments: [false, true])
    func compacted(isWhole: Bool) throws {
        let ranges: [KeyRange] = [.prefix(""), .prefix("k29"), .key("k0"), .key("k999"), .span(from: "k1", before: "k10"), .key("z")]
        var hall = try hall(ranges.map { WatchRequest($0, wantsBefore: true, isWhole: isWhole) })
        hall.settle()
        for (id, range) in ranges.enumerated() {
            let (heard, wanted) = (hall.heard(WatchID(UInt64(id))), Self.keys.enumerated().filter { range.contains($1) })
            #expect(heard.map(\.key) == wanted.map(\.element))
            #expect(heard.map(\.now?.value) == wanted.map { $0 % 5 == 0 ? Value.data($1) : nil })
            #expect(heard.allSatisfy { $0.before?.modified == 2 })
        }
        #expect(hall.news.allSatisfy { $0.ending == nil && $0.changes.count < 1_000 })
    }

    @Test("A mass deletion in any order reaches each watcher, and is freed over several turns after its last reader")
    func massDeletion() throws {
        var hall = try WatchersTests.Hall()
        hall.space.contents.history.setLimits(HistoryLimits(bytes: 1 << 20))
        try hall.write(Self.keys.map { .set(key: $0, value: .data(Bytes(repeatElement(1, count: 600)))) })
        let ranges: [KeyRange] = [.prefix(""), .prefix("k29"), .key("k1"), .key("k10"), .key("k999")]
        for (id, range) in ranges.enumerated() { hall.turn(.begin(WatchID(UInt64(id)), WatchRequest(range, wantsBefore: true), from: 3)) }
        let first = hall.space.contents.history.pieces.count
        try hall.write(Self.keys.map { .delete(key: $0) })
        weak let early = hall.space.contents.history.pieces[first].chunk
        weak let late = hall.space.contents.history.pieces.last?.chunk
        hall.turn()
        hall.turn(.busy(0))
        hall.space.contents.history.compact(to: 3)
        while hall.space.hasWaste { hall.space.sweep() }
        hall.settle()
        for id in 1..<ranges.count { #expect(hall.keys(WatchID(UInt64(id))) == Self.keys.filter { ranges[id].contains($0) }) }
        #expect(late != nil)
        hall.turn(.end(0))
        #expect(late == nil && early != nil)
        hall.settle()
        #expect(early == nil)
    }

    @Test("A busy watcher keeps a compacted revision until much is written", arguments: [1, 40])
    func busy(mebibytes: Int) throws {
        var hall = try hall([WatchRequest(.prefix("k"), wantsBefore: true)])
        hall.turn(.busy(0))
        let value = Bytes(repeatElement(2, count: 1 << 20))
        for _ in 0..<mebibytes { try hall.set("other", value) }
        hall.now = hall.now + .seconds(1)
        hall.turn()
        hall.turn(.ready(0))
        hall.settle()
        #expect(hall.last(0)?.ending == (mebibytes == 1 ? nil : .compacted(earliest: 3)))
        #expect((hall.keys(0) == Self.keys) == (mebibytes == 1))
    }
}
