import Admission
import Base
import Testing

@testable import Keyspace
@testable import Watch

@Suite("The work of watchers")
struct WatchWorkTests {
    private typealias Hall = WatchersTests.Hall

    private static func key(_ number: UInt64) -> Bytes { Bytes(utf8: "quiet/\(number)") }
    private static func range(_ number: UInt64) -> WatchRequest { WatchRequest(.prefix(key(number).appending("/"))) }

    /// 30,000 changes to other keys, then one for each of 1,000 keys and 1,000 ranges.
    private func hallWithHistory() throws -> Hall {
        var hall = try Hall()
        for _ in 0..<300 { try hall.write((0..<100).map { .set(key: Bytes(utf8: "busy/\($0)"), value: .data("v")) }) }
        try hall.write((0..<1_000).map { .set(key: Self.key($0), value: .data("v")) })
        try hall.write((0..<1_000).map { .set(key: Self.key($0).appending("/x"), value: .data("v")) })
        return hall
    }

    @Test("Ten times the idle watchers add no turn, no news and no deadline, also beside a large revision")
    func idle() throws {
        let work = try [500, 5_000].map { (count: UInt64) in
            var hall = try Hall()
            hall.turn(all: (1...count).map { .begin(WatchID($0), $0 % 2 == 0 ? Self.range($0) : .init(.key(Self.key($0))), from: 2) })
            hall.turn(.begin(0, .init(.prefix("z")), from: 2, .on(stream: 1)))
            hall.settle()
            hall.news = []
            var turns = 0
            for value in [Bytes(repeatElement(1, count: 600_000)), "v"] {
                try hall.write([
                    .set(key: "a", value: .data(value)), .set(key: "y", value: .data(value)), .set(key: "z", value: .data(value)),
                ])
                hall.now = hall.now + .seconds(60)
                turns += hall.settle()
            }
            hall.turn(.progress(of: 0, through: 3))
            #expect(hall.watchers.deadline == .never && hall.news.allSatisfy { $0.watchers == [0] })
            return [turns, hall.news.count, hall.watchers.watchers.changesRead]
        }
        #expect(work[0] == work[1] && work[0][1] == 3)
    }

    @Test("Ten times the watches that resume together read the history no more often", arguments: [50, 500] as [UInt64])
    func resumingRanges(count: UInt64) throws {
        var hall = try hallWithHistory()
        hall.turn(all: (0..<count).map { .begin(WatchID($0), Self.range($0), from: 2 + $0 % 20) })
        hall.settle()
        #expect(hall.news.flatMap(\.changes).map(\.key).sorted() == (0..<count).map { Self.key($0).appending("/x") }.sorted())
        #expect(32_000...34_000 ~= hall.watchers.watchers.changesRead)
    }

    @Test("A burst of new watches needs no pass when writes follow, and each watch still gets one first message")
    func burstBeforeWrites() throws {
        var hall = try Hall()
        hall.turn(.begin(0, Self.range(0), from: 2))
        hall.turn(all: (1...5_000).map { .begin(WatchID($0), Self.range($0), from: 2) })
        #expect(hall.watchers.unsyncedCount == 0)
        hall.turn(.end(4_999), .busy(4_998))
        for number in 0..<5 as Range<UInt64> {
            try hall.set(Self.key(5_000 - 10 * number).appending("/x"))
            hall.turn()
        }
        hall.settle()
        #expect(hall.watchers.watchers.changesRead == 5 && hall.news.flatMap(\.changes).count == 5)
        #expect(hall.last(4_998) == nil)
        hall.turn(.ready(4_998))
        hall.settle()
        let heard = hall.news.flatMap(\.watchers)
        #expect(heard.count == 5_000 && Set(heard).count == 5_000 && !heard.contains(4_999))
    }

    @Test("A burst of new watches does not delay another client's first message")
    func burstBesideClient() throws {
        var hall = try Hall()
        hall.turn(.begin(0, Self.range(0), from: 2))
        hall.turn(all: (1...5_000).map { .begin(WatchID($0), Self.range($0), from: 2) })
        hall.turn(.begin(5_001, Self.range(0), from: 2, WatchOptions(client: Flow(tenant: 7, connection: 7))))
        #expect(hall.last(5_001)?.revision == 1 && hall.last(5_000) == nil)
    }

    @Test("A watch of one key reads only that key's versions")
    func resumingKeys() throws {
        var hall = try hallWithHistory()
        hall.turn(all: (0..<1_000).map { .begin(WatchID($0), .init(.key(Self.key($0))), from: 2) })
        hall.settle()
        #expect(hall.news.flatMap(\.changes).count == 1_000 && hall.watchers.watchers.changesRead == 1_000)
    }

    @Test("Watches that resume one after another share a few passes")
    func latecomers() throws {
        var hall = try hallWithHistory()
        for number in 0..<300 as Range<UInt64> {
            hall.now = hall.now + .microseconds(200)
            hall.turn(.begin(WatchID(number), Self.range(number), from: 2))
        }
        hall.settle()
        #expect(hall.news.flatMap(\.changes).count == 300 && hall.watchers.watchers.changesRead < 5 * 34_000)
    }

    @Test("A watcher near the current revision does not wait for a long pass")
    func nearWatcher() throws {
        var hall = try hallWithHistory()
        hall.turn(.begin(1, Self.range(1), from: 2))
        hall.turn(.begin(2, Self.range(2), from: hall.space.revision))
        hall.turn()
        #expect(hall.keys(1).isEmpty && hall.keys(2).count == 1)
    }

    @Test("Another client's deliveries do not hold up a shared pass, and are encoded once")
    func denseWatchers() throws {
        var hall = try hallWithHistory()
        let other = WatchOptions(client: Flow(tenant: 7, connection: 7))
        hall.turn(all: [.begin(0, Self.range(0), from: 2)] + (1...400).map { .begin(WatchID($0), .init(.prefix("busy")), from: 2, other) })
        for _ in 0..<100 where hall.keys(0).isEmpty { hall.turn() }
        #expect(hall.keys(0).count == 1 && hall.keys(1).count < 15_000)
        hall.settle()
        #expect(hall.keys(400).count == 30_000 && hall.news.flatMap(\.changes).count == 30_001)
    }

    @Test("Changes that are applied during a fan-out get a turn of their own")
    func wakeUp() throws {
        var hall = try Hall()
        hall.turn(all: (0...3_000).map { .begin(WatchID($0), .init(.key($0 == 0 ? "job" : "flag")), from: 2) })
        hall.settle()
        try hall.set("flag")
        hall.turn()
        try hall.set("job")
        hall.settle()
        #expect(hall.keys(0) == ["job"])
    }

    @Test("Progress goes only to watchers that want it, in slices and after events")
    func progressInSlices() throws {
        var hall = try Hall()
        hall.turn(all: (0..<3_000).map { .begin(WatchID($0), .init(.key(Self.key($0))), from: 2, $0 < 1_000 ? WatchOptions() : .native) })
        hall.settle()
        hall.news = []
        hall.now = hall.watchers.deadline
        try hall.set(Self.key(0))
        hall.turn()
        #expect(hall.news.first?.watchers == [0] && hall.news.flatMap(\.watchers).count == 501)
        while hall.watchers.deadline <= hall.now { hall.turn() }
        #expect(hall.news.filter(\.isPeriodic).flatMap(\.watchers) == (1_000..<3_000).map { WatchID($0) })
    }

    @Test("A paused watcher hears again what was dropped, even an ending, and only once it is resumed")
    func pause() throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.prefix("")), from: 2), .begin(2, .init(.prefix("")), from: 2))
        for key in ["a", "b"] as [Bytes] { try hall.set(key) }
        hall.turn()
        hall.space.contents.history.compact(to: 2)
        hall.news = []
        hall.turn(.pause(1, from: 3), .pause(2, from: 2), .ready(1))
        #expect(hall.news.isEmpty)
        hall.turn(.resume(1), .resume(2))
        hall.turn(.pause(2, from: 2), .resume(2))
        #expect(hall.keys(1) == ["b"] && hall.news.count { $0.ending == .compacted(earliest: 2) } == 2)
    }

    @Test("A watcher that outlives its leader stays, and gets no news of that")
    func outlivesLeader() throws {
        var hall = try Hall()
        var options = WatchOptions()
        options.outlivesLeader = true
        hall.turn(.begin(1, Self.range(1), from: 2, options), .begin(2, Self.range(1), from: 2))
        hall.news = []
        hall.isFollowing = false
        hall.turn()
        hall.now = hall.watchers.deadline
        hall.settle()
        #expect(hall.news == [WatchNews(watchers: [2], revision: 1, ending: .leaderless)] && hall.watchers.count == 1)
    }
}
