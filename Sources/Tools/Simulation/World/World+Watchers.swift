import Base
import Consensus
import Keyspace
import Node
import Replica
import Watch

// Clients that watch keys, and what members tell them.
extension World {
    /// A member says something at least every ten seconds, on a clock that may be a tenth too slow.
    private static let longestSilence: UInt64 = 12_000_000_000

    static func drawWatchers(_ dice: inout SplitMix64) -> [Watcher] {
        (0..<3).map { number in
            let keys: [KeyRange] = [.prefix("h"), .key("h1"), .prefix("s"), .prefix("c1"), .span(from: "c", before: "h3"), .prefix("")]
            var watcher = Watcher(
                WatchRequest(keys[Int(dice.next(below: UInt64(keys.count)))], wantsBefore: dice.next(below: 2) == 0))
            watcher.stream = WatchID(UInt64(number))
            watcher.isSlow = dice.next(below: 3) == 0
            return watcher
        }
    }

    /// A watcher does what is next: it goes to a member, can take more, or ends its stream and begins another one.
    func act(watcher number: Int) {
        guard watchers[number].member > 0 else { return connect(watcher: number) }
        let member = members[watchers[number].member - 1]
        guard directory.contains(member.number) else {
            // A client that asks who the members are leaves one that is none any more.
            leave(watcher: number)
            return connect(watcher: number)
        }
        if watchers[number].isBusy {
            (watchers[number].isBusy, watchers[number].heardAt) = (false, now)
            tell(member, .ready(watchers[number].stream))
        } else if now > max(watchers[number].heardAt, member.resumedAt) + Self.longestSilence, !member.isPaused {
            report("watch", member, "has told a watcher nothing for \(Self.longestSilence / 1_000_000_000) s")
        } else if !isCalm, sideDice.next(below: 8) == 0 {
            leave(watcher: number)
            if sideDice.next(below: 3) > 0 { watchers[number].begin(at: revisionToWatch(), oracle.chronicle) }
        }
    }

    /// Now, some revision of the past, the earliest of all or the one before it, or one that is still to come.
    private func revisionToWatch() -> UInt64 {
        let newest = UInt64(oracle.indexOfRevision.count)
        switch sideDice.next(below: 6) {
        case 0: return 0
        case 1: return newest + sideDice.next(below: 10)
        case 2: return (oracle.chronicle.earliest.last ?? 0) + sideDice.next(below: 2)
        default: return newest - sideDice.next(below: min(newest, 100) + 1)
        }
    }

    func connect(watcher number: Int) {
        let member = members[anyone(&sideDice) - 1]
        guard member.isUp, let process = member.process, process.node.replica.featureLevel >= .history else { return }
        watchers[number].member = member.number
        watchers[number].stream = WatchID(watchers[number].stream.rawValue + UInt64(Self.watcherNumbers))
        (watchers[number].isBusy, watchers[number].heardAt) = (false, now)
        guard watchers[number].next > 0 else {
            watchers[number].floor = clients.seenRevision
            let deadline = member.clock.instant(at: now) + .seconds(1)
            return ask(member, .read(.single(.ping), .linearizable), for: .watcher(watchers[number].stream), until: deadline)
        }
        begin(watcher: number)
    }

    private func begin(watcher number: Int) {
        let watcher = watchers[number]
        watchers[number].begin(at: watcher.next, oracle.chronicle)
        note(watcher.member, "is asked by watcher \(number) for \(watcher.request.keys) from revision \(watcher.next) on")
        tell(members[watcher.member - 1], .begin(watcher.stream, watcher.request, from: watcher.next))
    }

    private func tell(_ member: SimulatedMember, _ input: WatchInput) {
        member.input.turn.watches.append(input)
        wake(member)
    }

    private func leave(watcher number: Int) {
        tell(members[watchers[number].member - 1], .end(watchers[number].stream))
        watchers[number].member = 0
    }

    /// The streams of these watchers are no more: the member is gone, or `isTold`.
    func loseWatchers(of member: SimulatedMember, isTold: Bool) {
        for number in watchers.indices where watchers[number].member == member.number {
            if isTold { leave(watcher: number) } else { watchers[number].member = 0 }
        }
    }

    // MARK: What they hear

    /// Streams are numbered so that each names its watcher.
    private static let watcherNumbers = 16
    private func watcher(of stream: WatchID) -> Int? {
        let number = Int(stream.rawValue % UInt64(Self.watcherNumbers))
        return watchers[number].stream == stream && watchers[number].member > 0 ? number : nil
    }

    /// The present revision, for one who watches from now on: after all writes that were acknowledged before.
    func give(_ result: Answer.Result, toWatcher stream: WatchID) {
        guard let number = watcher(of: stream) else { return }
        guard case .outcome(let outcome) = result else {
            watchers[number].member = 0
            return
        }
        if outcome.revision < watchers[number].floor {
            report("watch", "watcher \(number) begins after revision \(outcome.revision), and \(watchers[number].floor) was known before")
        }
        watchers[number].begin(at: outcome.revision + 1, oracle.chronicle)
        begin(watcher: number)
    }

    func give(_ news: WatchNews, of member: SimulatedMember) {
        hash.fold(now, 12 << 8 | member.number, news.revision << 16 ^ UInt64(news.changes.count))
        for stream in news.watchers {
            guard let number = watcher(of: stream) else { continue }
            watchers[number].heardAt = now
            note(member.number, "tells watcher \(number) all through \(news.revision), with \(news.changes.count) changes")
            if let complaint = watchers[number].hear(news, oracle.chronicle) { return report("watch", member, complaint) }
            if let ending = news.ending {
                watchers[number].member = 0
                if case .compacted(let earliest) = ending { compacted(earliest, watcher: number, member) }
                if isCalm { connect(watcher: number) }
            } else if watchers[number].isSlow, !isCalm {
                watchers[number].isBusy = true
                tell(member, .busy(stream))
            }
        }
    }

    /// Whoever hears that a revision is compacted reads the keys, and watches from the earliest one on.
    private func compacted(_ earliest: UInt64, watcher number: Int, _ member: SimulatedMember) {
        // A planted bug may take a member where no log has come.
        let (place, places) = (Int(member.last.appliedIndex.rawValue) - 1, oracle.chronicle.earliest)
        let known = places.indices.contains(place) ? places[place] : 0
        // The news may have waited in the outbox while more was compacted.
        guard earliest <= known, watchers[number].next <= earliest else {
            return report(
                "watch", member,
                "does not tell revision \(watchers[number].next) as \(earliest) is the earliest, and the earliest is \(known)")
        }
        watchers[number].begin(at: earliest + 1, oracle.chronicle)
    }

    /// In the end each has heard of everything.
    func checkWatchers() {
        for number in watchers.indices where watchers[number].next > 0 {
            guard let missed = watchers[number].unheard(in: oracle.chronicle) else { continue }
            return report(
                "watch", "watcher \(number) of n\(watchers[number].member) has not heard of \(missed.key) at revision \(missed.revision)")
        }
    }
}
