import Admission
@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Node
@_spi(Sabotage) import Replica
@_spi(Sabotage) import Watch

// Clients that watch keys: what they ask for, and how they judge what they are told.
extension World {
    /// A member tells a watch that wants progress something at least every ten seconds, on a clock that may be a tenth too slow.
    private static let longestSilence: UInt64 = 12_000_000_000

    /// A client does what is next: it goes to a member, reads, asks for progress, replaces a watch, or ends its stream.
    func act(_ client: WatchClient) {
        guard client.member > 0 else { return connect(client) }
        let member = members[client.member - 1]
        guard directory.contains(member.number) else {
            // A client that asks who the members are leaves one that is none any more.
            leave(client)
            return connect(client)
        }
        if client.room <= 0 || !client.watches.contains(where: \.wantsProgress) { client.heardAt = now }
        if now > max(client.heardAt, member.resumedAt) + Self.longestSilence, !member.isPaused {
            return report("watch", member, "has told a watcher nothing for \(Self.longestSilence / 1_000_000_000) s")
        }
        giveRoom(to: client)
        guard !isCalm, !member.isPaused, !client.feeds.isEmpty else { return }
        switch client.dice.next(below: client.isEtcd ? 32 : 8) {
        case 0:
            sayFarewell(to: client, member)
            leave(client)
            if client.dice.next(below: 3) > 0 { client.watches[0].checker.begin(at: revisionToWatch(client), oracle.chronicle) }
        case 8..<12:
            let place = Int(client.dice.next(below: UInt64(client.watches.count)))
            cancel(place, of: client)
            askProgress(for: client, member)
            client.watches[place].checker.begin(at: max(revisionToWatch(client), 1), oracle.chronicle)
            create(place, of: client)
        case 12...: askProgress(for: client, member)
        default: break
        }
    }

    /// Now, some revision of the past, the earliest of all or the one before it, or one that is still to come.
    private func revisionToWatch(_ client: WatchClient) -> UInt64 {
        let newest = UInt64(oracle.indexOfRevision.count)
        switch client.dice.next(below: 6) {
        case 0: return 0
        case 1: return newest + client.dice.next(below: 10)
        case 2: return (oracle.chronicle.earliest.last ?? 0) + client.dice.next(below: 2)
        default: return newest - client.dice.next(below: min(newest, 100) + 1)
        }
    }

    private func connect(_ client: WatchClient) {
        let member = members[anyone(&client.dice) - 1]
        guard member.isUp, let process = member.process, process.node.replica.featureLevel >= .history else { return }
        (client.member, client.heardAt, client.floor) = (member.number, now, clients.seenRevision)
        client.stream.sabotage = plan.replicaLimits.sabotage
        giveRoom(to: client)
        guard client.watches.contains(where: { $0.checker.next == 0 }) else {
            for place in client.watches.indices { create(place, of: client) }
            return
        }
        if client.isEtcd, let start = process.node.replica.watchStart {
            if start < member.acknowledged {
                report("watch", member, "starts a watch after revision \(start), and has acknowledged \(member.acknowledged)")
            }
            for place in client.watches.indices { create(place, of: client, present: start) }
            return
        }
        let deadline = member.clock.instant(at: now) + .seconds(1)
        ask(member, .read(.single(.ping), .linearizable), for: .watcher(client.number, call: client.call), until: deadline)
    }

    /// The present revision, for one who watches from now on: after all writes that were acknowledged before.
    func give(_ result: Answer.Result, to client: WatchClient, call: Int) {
        guard client.call == call else { return }
        guard case .outcome(let outcome) = result else { return leave(client) }
        if outcome.revision < client.floor {
            report("watch", "watcher \(client.number) begins after revision \(outcome.revision), and \(client.floor) was known before")
        }
        for place in client.watches.indices { create(place, of: client, present: outcome.revision) }
    }

    private func create(_ place: Int, of client: WatchClient, present: UInt64 = 0) {
        let (member, checker) = (members[client.member - 1], client.watches[place].checker)
        let first = checker.next == 0 ? present + 1 : checker.next
        client.watches[place].checker.begin(at: first, oracle.chronicle)
        var feed = WatchFeed(start: client.isEtcd ? checker.next : 0, takesAllProgress: !client.isEtcd)
        feed.id = WatchID(listeners.add(.client(client)))
        var options = WatchOptions()
        options.stream = client.isEtcd ? UInt64(client.number) : 0
        options.progressInterval =
            client.isEtcd ? [nil, .milliseconds(300)][Int(client.dice.next(below: 2))] : plan.replicaLimits.watch.progressInterval
        options.outlivesLeader = client.isEtcd && client.call.isMultiple(of: 2)
        note(member.number, "is asked for watch \(feed.id) of \(checker.request.keys.text) from revision \(first) on")
        let applied = member.process?.node.replica.revision ?? 0
        tell(member, client.stream.begin(&feed, checker.request, present: feed.start == 0 ? first - 1 : applied, options))
        client.watches[place].wantsProgress = options.progressInterval != nil
        client.watches[place].given = (max(first, 2) - 1, oracle.chronicle.place(of: first))
        client.watches[place].feed = feed
        send(.created(feed.id), to: client)
        repeatQuestion(for: client, member)
    }

    private func cancel(_ place: Int, of client: WatchClient) {
        guard let feed = client.watches[place].feed.take() else { return }
        let id = feed.id
        client.watches[place].isCreated = false
        if client.partial?.watchers == [id] { client.partial = nil }
        client.stream.cancel(feed)
        endWatch(id, at: members[client.member - 1])
    }

    private func leave(_ client: WatchClient) {
        for place in client.watches.indices { cancel(place, of: client) }
        (client.member, client.call, client.stream, client.isBusy) = (0, client.call + 1, WatchStream(), false)
        client.backlog.removeAll()
    }

    /// The member is gone, or its clients' connections are.
    func loseWatchers(of member: Machine) {
        for client in watchClients where client.member == member.number { leave(client) }
        for contender in contenders where contender.member == member.number { endCall(of: contender) }
    }

    // MARK: What they hear

    /// As etcd's Go client does, it joins fragments, and takes a common progress for each watch that it knows to be created.
    func receive(_ message: WatchClient.Message, by client: WatchClient) {
        client.room -= 1
        let member = members[client.member - 1]
        switch message {
        case .created(let id): if let place = client.place(of: id) { client.watches[place].isCreated = true }
        case .news(var news, let isFragment):
            let places = client.watches.indices.filter {
                client.watches[$0].isCreated && (news.isCommon || client.watches[$0].feed?.id == news.watchers[0])
            }
            guard !places.isEmpty else { return }
            if let partial = client.partial.take() {
                guard partial.watchers == news.watchers, !news.changes.isEmpty else {
                    return report("watch", member, "puts another response between the parts of revision \(partial.revision)")
                }
                news.changes = partial.changes + news.changes
            }
            guard !isFragment else { return client.partial = news }
            note(member.number, "tells watch \(news.watchers[0]) all through \(news.revision), with \(news.changes.count) changes")
            for place in places {
                if let complaint = client.watches[place].checker.hear(news, oracle.chronicle) { return report("watch", member, complaint) }
            }
            guard let ending = news.ending else { return }
            if case .compacted(let earliest) = ending {
                compacted(earliest, &client.watches[places[0]].checker, member)
                if client.isEtcd {
                    cancel(places[0], of: client)
                    return create(places[0], of: client)
                }
            }
            leave(client)
            if isCalm { connect(client) }
        }
    }

    /// Whoever hears that a revision is compacted reads the keys, and watches from the earliest one on.
    private func compacted(_ earliest: UInt64, _ watcher: inout Watcher, _ member: Machine) {
        // A planted bug may take a member where no log has come.
        let (place, places) = (Int(member.last.appliedIndex.rawValue) - 1, oracle.chronicle.earliest)
        let known = places.indices.contains(place) ? places[place] : 0
        // The news may have waited in the outbox while more was compacted.
        guard earliest <= known, watcher.next <= earliest else {
            let next = watcher.next
            return report("watch", member, "does not tell revision \(next) as \(earliest) is the earliest, and the earliest is \(known)")
        }
        watcher.begin(at: earliest + 1, oracle.chronicle)
    }

    /// What some client has not heard of yet. In the end there must be nothing.
    func unheardChange() -> String? {
        for client in watchClients {
            for place in client.watches.indices where client.watches[place].checker.next > 0 {
                guard let missed = client.watches[place].checker.unheard(in: oracle.chronicle) else { continue }
                return "watcher \(client.number) of n\(client.member) has not heard of \(missed.key) at revision \(missed.revision)"
            }
        }
        return nil
    }
}
