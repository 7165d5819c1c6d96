import Base
import Consensus
import DequeModule
import Health
import Node
import Platform
import Wire

/// A member's latest notable events, for `swiftwater events` and the dashboard. Every user may read them, so they name no key or client.
struct EventJournal {
    enum Kind: String { case start, election, member, connection, disk, quota, health }

    static let capacity = 500
    static let maxTextBytes = 400
    private static let refusalPause = Interval.seconds(600)

    private(set) var events = Deque<NotableEvent>()
    /// As of the last event.
    private var leader: (id: MemberID, term: Term)?
    private var electionCause = "the cluster had no leader"
    private var members = ""
    private var condition: ClusterHealth.Condition?
    private var refusals: (count: UInt64, due: Instant) = (0, .zero)

    mutating func add(_ kind: Kind, _ text: String, isWarning: Bool = false) {
        let text = String(decoding: text.utf8.prefix(Self.maxTextBytes), as: UTF8.self)
        // Retries must not push the start of an outage out.
        guard text != events.last?.text else { return }
        if events.count == Self.capacity { makeRoom() }
        events.append(NotableEvent(timeMs: wallMilliseconds(), kind: kind.rawValue, text: text, isWarning: isWarning))
    }

    /// Connections that come and go during an outage may take half of the journal, so that the outage stays in it.
    private mutating func makeRoom() {
        let connections = events.indices.filter { events[$0].kind == Kind.connection.rawValue }
        events.remove(at: connections.count > Self.capacity / 2 ? connections[0] : 0)
    }

    mutating func note(members summary: String) {
        if exchange(&members, with: summary) != summary { add(.member, "lists the members as \(summary)") }
    }

    /// Nil while another member's verdict counts.
    mutating func note(_ health: ClusterHealth?) {
        guard exchange(&condition, with: health?.condition) != health?.condition, let health else { return }
        add(.health, "finds the cluster \(health.level.name): \(health.reason)", isWarning: health.level != .healthy)
    }

    mutating func note(_ event: Event, naming name: (MemberID) -> String) {
        switch event {
        case .electionTimedOut: if let leader { loseLeader("\(name(leader.id)) was silent for an election timeout") }
        case .leaderHungUp(let id): loseLeader("\(name(id)) closed its connection")
        case .campaign(_, transfer: true): electionCause = "\(leader.map { name($0.id) } ?? "the leader") handed over"
        case .becameLeader(let term):
            leader = nil
            add(.election, "becomes leader in term \(term), because \(electionCause)")
        case .becameFollower(let term, let id?) where leader?.id != id || leader?.term != term:
            leader = (id, term)
            electionCause = "\(name(id)) no longer led"
            add(.election, "follows \(name(id)) in term \(term)")
        case .steppedDown(let term, let reason):
            electionCause = "the cluster had no leader"
            add(.election, "steps down in term \(term) (\(reason.rawValue))", isWarning: true)
        case .transferStarted(let id): add(.election, "transfers leadership to \(name(id))")
        case .installed: add(.member, "catches up from a snapshot")
        case .removed: add(.member, "is removed from the cluster", isWarning: true)
        case .diskHangs: add(.disk, "has a stalled disk", isWarning: true)
        case .slow, .diskFull, .damageFound, .lostEntries, .toldOfLoss: add(.disk, event.text(naming: name), isWarning: true)
        case .quickAgain, .spaceReturned, .damageMended: add(.disk, event.text(naming: name))
        default: break
        }
    }

    mutating func note(_ note: PeerNote, naming name: (MemberID) -> String) {
        switch note {
        case .connected(let id): add(.connection, "connects to \(name(id))")
        case .disconnected(let id): add(.connection, "loses its connection to \(name(id))", isWarning: true)
        default: break
        }
    }

    /// `total`: the refusals by quotas and rate limits since the start. While they go on, one event every ten minutes sums them up.
    mutating func note(refusals total: UInt64, at now: Instant) {
        guard total > refusals.count, now >= refusals.due else { return }
        add(.quota, "refuses requests at a quota or rate limit (\(total) since its start)", isWarning: true)
        refusals = (total, now + Self.refusalPause)
    }

    private mutating func loseLeader(_ cause: String) {
        guard leader.take() != nil else { return }
        electionCause = cause
        add(.election, "loses its leader: \(cause)", isWarning: true)
    }
}
