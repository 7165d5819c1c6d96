import Admission
import Base
import Testing

@testable import Keyspace
@testable import Watch

@Suite("Watchers")
struct WatchersTests {
    /// A store, its watchers, and what they have heard.
    struct Hall: ~Copyable {
        var space = Keyspace()
        var watchers = WatchSet(WatchLimits())
        var now = Instant(nanoseconds: 1_000_000_000)
        var isFollowing = true
        var news: [WatchNews] = []

        init() throws { try apply(.featureLevel, FeatureLevel.history.encode()) }

        private mutating func apply(_ kind: Entry.Kind, _ data: Bytes) throws {
            _ = try space.apply(Entry(term: 1, index: space.appliedIndex.next, kind: kind, timeMs: 0, data: data), wantsResult: false)
        }

        mutating func write(_ operations: [Operation]) throws {
            try apply(.command, Command.transaction(Transaction(operations)).encode())
        }

        mutating func set(_ key: Bytes, _ value: Bytes = "v") throws { try write([.set(key: key, value: .data(value))]) }

        /// One turn.
        mutating func turn(_ inputs: WatchInput...) { turn(all: inputs) }

        mutating func turn(all inputs: [WatchInput]) {
            var told: [WatchNews] = []
            watchers.step(inputs, space, now: now, isFollowing: isFollowing, lagsByDisk: false, into: &told)
            news += told
        }

        /// Turns until all is told; how many that were.
        @discardableResult
        mutating func settle() -> Int {
            for turns in 1...10_000 {
                turn()
                guard !watchers.hasMore else { continue }
                guard watchers.nextPass != .never else { return turns }
                now = max(now, watchers.nextPass)
            }
            Issue.record("there is always more to tell")
            return 0
        }

        func heard(_ id: WatchID) -> [KeyChange] { news.filter { $0.watchers.contains(id) }.flatMap(\.allChanges) }
        func keys(_ id: WatchID) -> [Bytes] { heard(id).map(\.key) }
        func last(_ id: WatchID) -> WatchNews? { news.last { $0.watchers.contains(id) } }
    }

    private static let all = WatchRequest(.prefix(""))

    @Test("Each hears of its own keys, in order and once, and at first where it begins")
    func upToDate() throws {
        var hall = try Hall()
        try hall.set("a", "old")
        let requests: [WatchRequest] = [
            .init(.key("a")), .init(.key("a"), wantsBefore: true), .init(.prefix("b/")), .init(.span(from: "b", before: "b/2")), Self.all,
        ]
        for (number, request) in requests.enumerated() { hall.turn(.begin(WatchID(UInt64(number)), request, from: 3)) }
        #expect(hall.news.count == 5 && hall.news.allSatisfy { $0.revision == 2 && $0.changes.isEmpty })
        try hall.set("a", "new")
        hall.turn()
        try hall.set("b/1")
        try hall.write([.set(key: "b/2", value: .data("v")), .delete(key: "a")])
        hall.turn()
        #expect(hall.keys(0) == ["a", "a"] && hall.heard(0).allSatisfy { $0.before == nil })
        #expect(hall.heard(1).map(\.before?.value) == [.data("old"), .data("new")])
        #expect(hall.keys(2) == ["b/1", "b/2"])
        #expect(hall.keys(3) == ["b/1"])
        #expect(hall.heard(4).map(\.revision) == [3, 4, 5, 5])
        #expect(hall.last(4)?.revision == 5)
        #expect(!hall.watchers.hasMore)
    }

    @Test("Who asks for one kind of change hears of no other, late or up to date")
    func kinds() throws {
        var hall = try Hall()
        let requests: [WatchRequest] = [.init(.prefix(""), only: .set), .init(.prefix(""), only: .delete), .init(.key("a"), only: .delete)]
        func begin(_ first: UInt64) {
            for (number, request) in requests.enumerated() { hall.turn(.begin(WatchID(first + UInt64(number)), request, from: 2)) }
        }
        begin(0)
        try hall.set("a")
        try hall.write([.delete(key: "a"), .set(key: "b", value: .data("v"))])
        try hall.write([.delete(key: "b")])
        hall.turn()
        begin(3)
        hall.settle()
        for first in [0, 3] as [UInt64] {
            #expect((0..<3).map { hall.keys(WatchID(first + $0)) } == [["a", "b"], ["a", "b"], ["a"]])
            #expect(hall.heard(WatchID(first + 1)).allSatisfy { $0.now == nil })
        }
    }

    @Test("Who comes late hears the past, and then the present with the others")
    func late() throws {
        var hall = try Hall()
        for number in 0..<30_000 { try hall.set("k", Bytes(utf8: "\(number)")) }
        hall.turn(.begin(1, .init(.key("k")), from: 2), .begin(2, .init(.key("k")), from: 29_000))
        #expect(hall.settle() > 2, "a turn looks at so many changes")
        try hall.set("k", "last")
        hall.turn()
        #expect(hall.heard(1).map(\.revision) == Array(2...30_002))
        #expect(hall.heard(2).map(\.revision) == Array(29_000...30_002))
        #expect(hall.news.last?.watchers.sorted { $0.rawValue < $1.rawValue } == [1, 2])
        #expect(hall.watchers.count == 2)
    }

    @Test("Nobody hears anything while it is busy, and everything afterwards", arguments: [false, true])
    func busy(isBehind: Bool) throws {
        var hall = try Hall()
        hall.turn(.begin(1, Self.all, from: 2), .begin(2, Self.all, from: 2))
        if isBehind { for _ in 0..<25_000 { try hall.set("k") } }
        try hall.set("a")
        hall.turn()
        hall.turn(.busy(1))
        let before = hall.keys(1).count
        for _ in 0..<10 { try hall.set("b") }
        hall.settle()
        #expect(hall.keys(1).count == before)
        hall.turn(.ready(1))
        hall.settle()
        try hall.set("c")
        hall.turn()
        let total = (isBehind ? 25_000 : 0) + 12
        #expect(hall.heard(1).map(\.revision) == Array(2..<UInt64(total) + 2))
        #expect(hall.heard(2) == hall.heard(1))
    }

    @Test("A revision with many large values is told in parts")
    func parts() throws {
        var hall = try Hall()
        let large = Bytes(repeatElement(7, count: 200_000))
        for name in 0..<20 { try hall.set(Bytes(utf8: "\(name)"), large) }
        hall.turn(.begin(1, Self.all, from: 22))
        try hall.write((0..<20).map { .append(key: Bytes(utf8: "\($0)"), suffix: "x") })
        try hall.set("after")
        hall.settle()
        #expect(hall.heard(1).map(\.revision) == Array(repeating: 22, count: 20) + [23])
        #expect(Set(hall.keys(1)).count == 21)
        #expect(hall.news.allSatisfy { $0.changes.count <= 4 })
        // Until the last of them comes, the revision is not told.
        #expect(hall.news.drop { $0.revision == 21 }.map(\.changes.last?.key) == ["19", "after"])
        #expect(hall.news.last?.revision == 23)
    }

    @Test("Who wants revisions whole gets each at one time, whether late or up to date")
    func whole() throws {
        var hall = try Hall()
        let large = Bytes(repeatElement(7, count: 200_000))
        let whole = WatchRequest(.prefix(""), isWhole: true)
        hall.turn(.begin(1, whole, from: 2), .begin(2, Self.all, from: 2), .begin(3, .init(.prefix("k1"), isWhole: true), from: 2))
        for _ in 0..<2 {
            try hall.set("before")
            try hall.write((0..<20).map { .set(key: Bytes(utf8: "k\($0)"), value: .data(large)) })
        }
        try hall.set("after")
        hall.settle()
        hall.turn(.begin(4, whole, from: 3))
        hall.settle()
        for (id, first) in [(1, 2), (3, 3), (4, 3)] as [(WatchID, UInt64)] {
            for revision in first...6 {
                let telling = hall.news.filter { $0.watchers.contains(id) && $0.allChanges.contains { $0.revision == revision } }
                #expect(telling.count == (id == 3 && revision % 2 == 0 ? 0 : 1), "revision \(revision) to \(id)")
                #expect(telling.allSatisfy { $0.revision >= revision })
            }
        }
        #expect(hall.heard(1).map(\.key) == hall.heard(2).map(\.key) && hall.heard(1).count == 43)
        #expect(hall.heard(3).count == 22)
        // They are up to date again, and hear together.
        try hall.set("last")
        hall.turn()
        #expect(Set(hall.news.last { $0.watchers.contains(1) }?.watchers ?? []) == [1, 4])
    }

    @Test("A change reaches very many watchers over several turns, once and in order")
    func fanOut() throws {
        var hall = try Hall()
        hall.turn(all: (0..<10_000).map { .begin(WatchID($0), Self.all, from: 2, .on(stream: $0 + 1)) })
        hall.settle()
        hall.news = []
        try hall.set("a")
        hall.turn(.progress(of: 9_997, through: 2))
        #expect(hall.news.flatMap(\.watchers).count == WatchLimits().messagesPerTurn)
        try hall.set("b")
        hall.turn(.end(9_999), .begin(9_999, Self.all, from: 2), .busy(9_998), .ready(9_998))
        hall.settle()
        for id in [0, 9_997, 9_998, 9_999] as [WatchID] { #expect(hall.keys(id) == ["a", "b"], "watcher \(id)") }
        #expect(hall.news.filter { $0.watchers.contains(9_997) }.map(\.isCommon) == [false, true, false])
    }

    @Test("A new watcher does not wait until others have read a large revision")
    func behindLargeRevision() throws {
        var hall = try Hall()
        try hall.write((0..<100).map { .set(key: Bytes(utf8: "k\($0)"), value: .data(Bytes(repeatElement(7, count: 100_000)))) })
        let readers = (1...3).map { WatchInput.begin(WatchID($0), .init(.prefix(""), isWhole: true), from: 2) }
        hall.turn(all: readers + [.begin(4, Self.all, from: 3)])
        for _ in 0..<3 { hall.turn() }
        #expect(hall.last(4) != nil)
        hall.settle()
        for id in [1, 2, 3] as [WatchID] { #expect(hall.heard(id).count == 100 && hall.last(id)?.allChanges.count == 100) }
    }

    @Test("The common progress of some watchers is told when all of them are up to date")
    func commonProgress() throws {
        var hall = try Hall()
        for _ in 0..<30_000 { try hall.set("k") }
        hall.turn(
            .begin(1, .init(.key("quiet")), from: 30_002, .on(stream: 1)), .begin(2, Self.all, from: 2, .on(stream: 1)),
            .begin(3, Self.all, from: 40_000, .on(stream: 2)), .begin(4, .init(.key("quiet")), from: 30_002, .on(stream: 2)))
        hall.news = []
        hall.turn(.progress(of: 1, through: 30_001), .progress(of: 3, through: 30_001))
        #expect(hall.news.filter(\.isCommon) == [WatchNews(watchers: [3], revision: 30_001, isCommon: true)])
        hall.settle()
        #expect(hall.news.last == WatchNews(watchers: [1], revision: 30_001, isCommon: true))
        #expect(hall.heard(2).last?.revision == 30_001)
        hall.turn(.progress(of: 2, through: 30_001), .progress(of: 9, through: 30_001), .progress(of: 4, through: 30_002))
        #expect(hall.news.filter(\.isCommon).map(\.watchers) == [[3], [1], [2]])
        hall.turn(.busy(1), .progress(of: 2, through: 30_001))
        #expect(hall.news.count(where: \.isCommon) == 3 && !hall.watchers.hasMore)
    }

    @Test("A progress request waits for its revision and for an unsynced watcher, and is answered once", arguments: [false, true])
    func waitingProgress(isCanceled: Bool) throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.key("quiet")), from: 2, .on(stream: 1)), .begin(2, Self.all, from: 2, .on(stream: 1)))
        hall.turn(.progress(of: 1, through: 2))
        hall.turn(.busy(2))
        try hall.set("a")
        hall.settle()
        #expect(!hall.news.contains { $0.isCommon })
        hall.turn(isCanceled ? .end(2) : .ready(2))
        hall.settle()
        #expect(hall.news.filter(\.isCommon) == [WatchNews(watchers: [1], revision: 2, isCommon: true)])
        #expect(hall.news.last?.isCommon == true && hall.keys(2) == (isCanceled ? [] : ["a"]))
    }

    @Test("The common progress does not pass the changes of a watcher whose start revision has just been reached")
    func commonProgressOfEarlyWatcher() throws {
        var hall = try Hall()
        var limits = WatchLimits()
        limits.messagesPerTurn = 1
        hall.watchers = WatchSet(limits)
        hall.turn(.begin(1, Self.all, from: 3, .on(stream: 1)), .begin(2, Self.all, from: 3))
        try hall.set("a")
        try hall.set("b")
        // This turn only empties the outbox.
        hall.turn(.progress(of: 1, through: 3))
        #expect(hall.keys(1).isEmpty && !hall.news.contains(where: \.isCommon))
        hall.settle()
        hall.turn(.progress(of: 1, through: 3))
        #expect(hall.keys(1) == ["b"] && hall.last(1) == WatchNews(watchers: [1], revision: 3, isCommon: true))
    }

    @Test("Whoever asks for what is compacted hears from where on it can be had, and then nothing")
    func compacted() throws {
        var hall = try Hall()
        for _ in 0..<10 { try hall.set("a") }
        hall.turn(.begin(1, Self.all, from: 12), .begin(2, Self.all, from: 12))
        hall.turn(.busy(2))
        for _ in 0..<10 { try hall.set("a") }
        hall.space.contents.history.compact(to: 15)
        hall.turn(.ready(2), .begin(3, Self.all, from: 5), .begin(4, Self.all, from: 16))
        for id in [1, 2, 3] as [WatchID] { #expect(hall.last(id)?.ending == .compacted(earliest: 15)) }
        #expect(hall.heard(4).map(\.revision) == Array(16...21))
        #expect(hall.watchers.count == 1)
    }

    @Test("The changes of the revision that is compacted stay known, if that was asked for", arguments: [false, true])
    func compactedRevision(isKept: Bool) throws {
        var hall = try Hall()
        for number in 0..<10 { try hall.set("a", Bytes(utf8: "\(number)")) }
        hall.space.contents.history.compact(to: 11, keepsChanges: isKept)
        hall.turn(.begin(1, .init(.key("a"), wantsBefore: true), from: 11), .begin(2, Self.all, from: 10))
        #expect(hall.last(2)?.ending == .compacted(earliest: 11))
        #expect(hall.heard(1).map(\.now?.value) == (isKept ? [.data("9")] : []))
        #expect(hall.last(1)?.ending == (isKept ? nil : .compacted(earliest: 11)))
        hall.space.contents.history.compact(to: 11)
        #expect(hall.space.earliestChange == 12)
    }

    @Test("Many watch one key: it is told once, to all who are still there")
    func many() throws {
        var hall = try Hall()
        for id in 0..<1_000 { hall.turn(.begin(WatchID(UInt64(id)), .init(.key("k")), from: 2)) }
        for id in 0..<500 { hall.turn(.end(WatchID(UInt64(id)))) }
        hall.news = []
        try hall.set("k")
        hall.turn()
        #expect(hall.news.count == 1 && hall.news[0].watchers.count == 500)
        #expect(hall.watchers.count == 500)
    }

    @Test("Whoever watches a prefix hears of its keys alone, however many others watch and leave")
    func prefixes() throws {
        var hall = try Hall()
        let prefixes: [Bytes] = ["", "a", "ab", "b", "ba", [0xff], [0xff, 0xff], [0x61, 0xff]]
        let requests = prefixes.flatMap { [WatchRequest(.prefix($0)), WatchRequest(.prefix($0), wantsBefore: true)] }
        for (number, request) in requests.enumerated() { hall.turn(.begin(WatchID(UInt64(number)), request, from: 2)) }
        let keys: [Bytes] = ["a", "ab", "abc", "b", "ba", "c", [0xff], [0xff, 0xff, 1], [0x61, 0xff, 7], [0x62, 0]]
        for round in 0..<4 {
            hall.news = []
            for key in keys { try hall.set(key) }
            hall.turn()
            for (number, request) in requests.enumerated() {
                let isThere = number % 4 >= round
                #expect(hall.keys(WatchID(UInt64(number))) == (isThere ? keys.filter { request.keys.contains($0) } : []))
            }
            for number in stride(from: round, to: requests.count, by: 4) { hall.turn(.end(WatchID(UInt64(number)))) }
        }
        #expect(hall.watchers.count == 0)
    }

    @Test("Whoever knows more than this member waits, and misses nothing that comes then")
    func early() throws {
        var hall = try Hall()
        try hall.set("a")
        hall.turn(.begin(1, Self.all, from: 5), .begin(2, Self.all, from: 4))
        #expect(hall.news.map(\.revision) == [4, 3])
        #expect(!hall.watchers.hasMore)
        for _ in 0..<4 {
            try hall.set("a")
            hall.turn()
        }
        hall.settle()
        #expect(hall.heard(1).map(\.revision) == [5, 6])
        #expect(hall.heard(2).map(\.revision) == [4, 5, 6])
    }

    @Test("Nobody goes without a word for more than ten seconds")
    func progress() throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.key("quiet")), from: 2, .native), .begin(2, Self.all, from: 50, .native))
        var told: [WatchID: Instant] = [1: hall.now, 2: hall.now]
        for round in 0..<20 {
            try hall.set("a")
            hall.now = round % 3 == 0 ? hall.now + .seconds(1) : hall.watchers.deadline
            hall.news = []
            hall.turn()
            for news in hall.news {
                for id in news.watchers {
                    #expect(hall.now - told[id]! <= .seconds(10))
                    told[id] = hall.now
                }
            }
        }
        #expect(told.values.allSatisfy { hall.now - $0 <= .seconds(10) })
        #expect(hall.last(1).map { $0.revision == hall.space.revision } != false)
    }

    @Test("A member that hears from no leader sends its watchers to others")
    func leaderless() throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.key("quiet")), from: 2), .begin(2, Self.all, from: 50))
        hall.isFollowing = false
        for _ in 0..<3 {
            hall.now = min(hall.watchers.deadline, hall.now + .seconds(20))
            hall.turn()
        }
        #expect(hall.last(1)?.ending == .leaderless && hall.last(2)?.ending == .leaderless)
        #expect(hall.watchers.count == 0 && hall.watchers.deadline == .never)
    }

    @Test("A watcher who is busy after each message is sent away, too")
    func leaderlessAndBusy() throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.key("quiet")), from: 2))
        hall.isFollowing = false
        for _ in 0..<3 {
            hall.turn(.busy(1))
            hall.turn(.ready(1))
            hall.now = min(hall.watchers.deadline, hall.now + .seconds(20))
            hall.turn()
        }
        #expect(hall.last(1)?.ending == .leaderless)
    }

    @Test("Short times without a leader end no watch, however many they are")
    func blips() throws {
        var hall = try Hall()
        hall.turn(.begin(1, .init(.key("quiet")), from: 2))
        for _ in 0..<3 {
            hall.isFollowing = false
            hall.turn()
            hall.now = hall.now + .seconds(5)
            hall.turn()
            hall.isFollowing = true
            hall.turn()
        }
        #expect(hall.watchers.count == 1)
    }
}

extension WatchOptions {
    static var native: WatchOptions {
        var options = WatchOptions()
        options.progressInterval = WatchLimits().progressInterval
        return options
    }

    static func on(stream: UInt64) -> WatchOptions {
        var options = WatchOptions()
        options.stream = stream
        return options
    }
}

extension WatchNews {
    /// With those of a large revision.
    fileprivate var allChanges: [KeyChange] {
        var (all, reader) = (changes, large)
        reader?.read(withBefore: true) { change in
            if let change { all.append(change) }
            return true
        }
        return all
    }
}
