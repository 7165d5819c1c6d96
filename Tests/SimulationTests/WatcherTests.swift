import Base
import Keyspace
import Replica
import Testing
@testable import Watch

@testable import Simulation

/// What the checkers of watchers, leases and past revisions say of right news and wrong.
@Suite("Checkers of watchers and leases")
struct WatcherTests {
    private static func entry(_ key: Bytes, _ revision: UInt64) -> KeyEntry {
        KeyEntry(key: key, value: .data(Bytes(utf8: "\(revision)")), created: revision, modified: revision, version: 1)
    }

    /// Revision 2 sets `a`, 3 sets `b`, 4 sets `a` and `c`, 5 deletes `a`.
    private static let chronicle: Chronicle = {
        var chronicle = Chronicle()
        func note(_ revision: UInt64, _ changes: [(Bytes, before: UInt64, now: UInt64)]) {
            let digested = changes.map { key, before, now in
                DigestedChange(
                    key: key, before: before == 0 ? 0 : entry(key, before).digest, leaseBefore: 0,
                    now: now == 0 ? 0 : entry(key, now).digest)
            }
            let applied = StepRecord.Applied(
                index: Index(revision), term: 1, digest: 0, revision: revision, earliest: 1, changes: 0..<digested.count)
            chronicle.note(applied, digested[...])
        }
        note(2, [("a", 0, 2)])
        note(3, [("b", 0, 3)])
        note(4, [("a", 2, 4), ("c", 0, 4)])
        note(5, [("a", 4, 0)])
        return chronicle
    }()

    private static func change(_ key: Bytes, _ revision: UInt64, before: UInt64 = 0, isGone: Bool = false) -> KeyChange {
        KeyChange(
            key: key, revision: revision, now: isGone ? nil : entry(key, revision), before: before == 0 ? nil : entry(key, before))
    }

    private static let all = [
        change("a", 2), change("b", 3), change("a", 4, before: 2), change("c", 4), change("a", 5, before: 4, isGone: true),
    ]

    /// What is wrong with these messages for somebody who watches from revision 2 on.
    private func complaint(_ messages: (revision: UInt64, changes: [KeyChange])..., of keys: KeyRange = .prefix(""), isWhole: Bool = false)
        -> String?
    {
        var watcher = Watcher(WatchRequest(keys, wantsBefore: true, isWhole: isWhole))
        watcher.begin(at: 2, Self.chronicle)
        for message in messages {
            let news = WatchNews(watchers: [1], revision: message.revision, changes: message.changes)
            if let complaint = watcher.hear(news, Self.chronicle) { return complaint }
        }
        return watcher.unheard(in: Self.chronicle).map { "never told \($0.key)" }
    }

    @Test("News is right when each change comes once and in order, however it is cut into messages")
    func right() {
        let all = Self.all
        #expect(complaint((5, all)) == nil)
        #expect(complaint((1, []), (3, Array(all[..<3])), (5, Array(all[3...]))) == nil)
        #expect(complaint((4, [all[0], all[2]]), (5, [all[4]]), of: .key("a")) == nil)
    }

    @Test("A change that is missing, doubled, too early, too late or another one is noticed")
    func wrong() {
        let all = Self.all
        #expect(complaint((5, Array(all[1...]))) != nil, "the first is missing")
        #expect(complaint((3, [all[0]])) != nil, "told to know what was not told")
        #expect(complaint((2, [all[0]]), (5, all)) != nil, "twice")
        #expect(complaint((2, [all[1], all[0]])) != nil, "another order")
        #expect(complaint((1, Array(all[..<2]))) != nil, "two revisions that are not whole")
        #expect(complaint((4, Array(all[..<4]))) != nil, "the last is missing")
        #expect(complaint((5, Array(all[..<4]) + [Self.change("a", 5, before: 2, isGone: true)])) != nil, "another value before")
        #expect(complaint((5, Array(all[..<4]) + [Self.change("a", 5, before: 4)])) != nil, "not deleted")
        #expect(complaint((5, all), (3, [])) != nil, "back in time")
        #expect(complaint((3, Array(all[..<3])), (5, Array(all[3...])), isWhole: true) != nil, "a part of a revision")
    }

    /// Seconds of the run, in nanoseconds.
    private static func seconds(_ count: UInt64) -> UInt64 { count * 1_000_000_000 }

    /// Holds lease 7 with all its keys attached, kept alive when asked at 10 s.
    private func holder() -> LeaseHolder {
        var dice = SplitMix64(seed: 1)
        var holder = LeaseHolder(number: 0, &dice)
        while holder.hasOwnLease { holder = LeaseHolder(number: 0, &dice) }
        holder.take(lease: 7)
        for key in holder.keys {
            #expect(
                holder.follow(DigestedChange(key: key, before: 0, leaseBefore: 0, now: 1, lease: 7), 2, leapt: 0, now: Self.seconds(9))
                    == nil)
        }
        #expect(holder.hear(asked: Self.seconds(10), leapt: 0, now: Self.seconds(11)) == nil)
        return holder
    }

    private func end(_ holder: inout LeaseHolder, _ place: Int, in revision: UInt64 = 3, leapt: UInt64 = 0, at now: UInt64) -> String? {
        holder.follow(DigestedChange(key: holder.keys[place], before: 1, leaseBefore: 7, now: 0), revision, leapt: leapt, now: now)
    }

    @Test("A lease may end when its time is over, and not before, with all its keys at once")
    func leases() {
        let ttl = holder().ttlMs * 1_000_000
        let over = Self.seconds(10) + ttl
        var holder = holder()
        #expect(end(&holder, 0, at: over) == nil && end(&holder, 1, at: over) == nil && holder.latestEnd(reign: 0) == nil)
        holder = self.holder()
        #expect(end(&holder, 0, at: Self.seconds(10) + ttl / 2) != nil, "too early")
        holder = self.holder()
        #expect(end(&holder, 0, leapt: ttl, at: Self.seconds(10) + ttl / 2) == nil, "a clock has leapt")
        holder = self.holder()
        #expect(end(&holder, 0, at: over) == nil && end(&holder, 1, in: 4, at: over) != nil, "in two revisions")
        holder = self.holder()
        #expect(
            end(&holder, 0, at: over) == nil && holder.hear(asked: over - ttl / 2, leapt: 0, now: over + ttl) != nil, "promised, and over")
        holder = self.holder()
        let latest = holder.latestEnd(reign: 0) ?? 0
        #expect(latest > Self.seconds(16) + ttl && latest < Self.seconds(17) + ttl + ttl / 5)
        #expect(holder.latestEnd(reign: Self.seconds(20)) ?? 0 > Self.seconds(21) + ttl, "a new leader gives it its time again")
    }

    @Test("A lease with a recorded end gets only its remainder from a new leader")
    func remainder() {
        var holder = holder()
        func latest() -> UInt64? { holder.latestEndOfRemainder(reign: Self.seconds(20), grace: .milliseconds(450)) }
        holder.age = (0, 0)
        holder.grow(by: Self.seconds(10))
        #expect(latest() == nil, "its first leader still leads")
        holder.grow(by: nil)
        #expect(latest() == Self.seconds(20) + 1_600_000_000)
    }
}
