import Base
import Keyspace
import Node
import Replica
import Watch

/// Who hears the news of a watch.
enum Listener {
    case client(WatchClient)
    case contender(Contender)
}

// A member's end of a watch stream: carries out what `WatchStream` and `WatchBacklog` decide, as `WatchCall` and `EtcdWatch` do.
extension World {
    func tell(_ member: Machine, _ input: WatchInput) {
        guard member.process != nil else { return }
        member.input.turn.watches.append(input)
        wake(member)
    }

    func endWatch(_ id: WatchID, at member: Machine) {
        _ = listeners.take(id.rawValue)
        tell(member, .end(id))
    }

    func give(_ news: WatchNews, of member: Machine) {
        hash.fold(now, 12 << 8 | member.number, news.revision << 16 ^ UInt64(news.changes.count))
        var own = news
        for id in news.watchers {
            own.watchers = [id]
            switch listeners[id.rawValue] {
            case .client(let client): give(own, to: client, member)
            case .contender(let contender): give(own, to: contender, member)
            case nil: break
            }
        }
    }

    private func give(_ news: WatchNews, to client: WatchClient, _ member: Machine) {
        guard let place = client.place(of: news.watchers[0]), var feed = client.watches[place].feed else { return }
        let hasRoom = client.backlog.isEmpty ? client.room > 0 : client.backlog.bytes < 2 << 10
        let step = client.stream.hear(news, for: &feed, hasRoom: hasRoom, isWritable: hasRoom || !client.isEtcd)
        switch step {
        case .changes, .large, .progress: client.watches[place].given.revision = news.revision
        case .end: client.watches[place].given.revision = .max
        case .nothing, .pause, .commonProgress: break
        }
        let form = client.watches[place].checker.request.form
        (client.watches[place].feed, client.heardAt) = (feed, now)
        let takesFragments = client.watches[place].takesFragments
        switch step {
        case .nothing: return
        case .pause(let input):
            tell(member, input)
            repeatQuestion(for: client, member)
        case .changes where takesFragments:
            var (fragment, fragments) = (news, news.fragments(plan.replicaLimits.watch)[...])
            while let changes = fragments.popFirst() {
                fragment.changes = Array(changes)
                send(.news(fragment, isFragment: !fragments.isEmpty), to: client)
            }
        case .changes, .progress, .commonProgress, .end: send(.news(news), to: client)
        case .large(let reader): client.backlog.append(reader, form, takesFragments: takesFragments, head: news)
        }
        // Half of the native streams are full after a message. In the others the next changes find no room.
        if !client.isEtcd, client.room <= 0, client.call.isMultiple(of: 2), client.member > 0 {
            client.isBusy = true
            tell(member, .busy(feed.id))
        }
        scheduleFlow(of: client)
    }

    func send(_ message: WatchClient.Message, to client: WatchClient) {
        let bytes = if case .news(let news, _) = message { news.changeBytes } else { 1 }
        if !client.backlog.holdsBack(message, bytes: bytes) { receive(message, by: client) }
    }

    func askProgress(for client: WatchClient, _ member: Machine) {
        guard let present = member.process?.node.replica.revision, let carrier = client.feeds.first?.id else { return }
        if let question = client.stream.askProgress(through: carrier, present: present) { tell(member, question) }
    }

    func repeatQuestion(for client: WatchClient, _ member: Machine) {
        guard client.stream.mustRepeatQuestion, let carrier = client.feeds.first?.id else { return }
        if let question = client.stream.repeatQuestion(through: carrier) { tell(member, question) }
    }

    /// A member that asks for no further turn must owe no watcher an event. Watchers may wait for a pass that has a deadline.
    func checkWatchesServed(by member: Machine, _ process: Machine.Process) {
        let (deadline, nextPass) = (process.node.deadline, process.node.replica.nextWatchPass)
        guard member.input.isEmpty, deadline > member.clock.instant(at: now), nextPass == .never || deadline > nextPass else { return }
        let applied = process.node.replica.revision
        for client in watchClients where client.member == member.number && !client.isBusy && !client.stream.hasPaused {
            for place in client.watches.indices where client.watches[place].given.revision < applied {
                guard let owed = nextChange(for: &client.watches[place]), owed.revision <= applied else { continue }
                return report("watch", member, "asks for no turn, and owes a watcher \(owed.key) at revision \(owed.revision)")
            }
        }
    }

    private func nextChange(for watch: inout WatchClient.Watch) -> Chronicle.Change? {
        let request = watch.checker.request
        while watch.feed != nil, let change = oracle.chronicle.next(of: request.keys, &watch.given.place) {
            let isWanted = request.form.only == nil || (request.form.only == .delete) == (change.now == 0)
            if change.revision > watch.given.revision, isWanted { return change }
            watch.given.place += 1
        }
        return nil
    }

    func sayFarewell(to client: WatchClient, _ member: Machine) {
        for feed in client.feeds {
            let known = member.process?.node.replica.progress(of: feed.id)
            guard let revision = client.stream.lastProgress(of: feed, known: known) else { continue }
            send(.news(WatchNews(progress: revision, of: feed.id)), to: client)
        }
    }

    /// The client has read what it was sent.
    func giveRoom(to client: WatchClient) {
        client.room = isCalm ? .max : client.window
        if exchange(&client.isBusy, with: false), let id = client.feeds.first?.id { tell(members[client.member - 1], .ready(id)) }
        scheduleFlow(of: client)
    }

    private func scheduleFlow(of client: WatchClient) {
        guard !client.isFlowScheduled, !client.backlog.isEmpty || client.stream.hasPaused && (client.room > 0 || client.isEtcd) else {
            return
        }
        client.isFlowScheduled = true
        queue.add(.watchFlow, at: now + client.dice.next(below: isCalm ? 100_000 : 20_000_000), number: client.number)
    }

    /// An etcd client reads. It is sent one part of a large response, or the paused watches go on.
    func flow(to client: WatchClient) {
        client.isFlowScheduled = false
        guard client.member > 0 else { return }
        if client.isEtcd { client.room = max(client.room, client.window) }
        if case (var news, let part)? = client.backlog.nextPart(), part.purpose != .measure {
            news.changes = part.changes
            receive(.news(news, isFragment: !part.isLast), by: client)
        }
        while let message = client.backlog.nextMessage() { receive(message, by: client) }
        if client.backlog.isEmpty { for input in client.stream.resume() { tell(members[client.member - 1], input) } }
        scheduleFlow(of: client)
    }
}
