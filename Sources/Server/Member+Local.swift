import TLS
public import Base
public import Consensus
import EventLoop
import GRPC
public import Keyspace
import Node
public import Replica
public import Wire

/// What may be asked of a member from inside its process.
public typealias LocalRequest = Request.Body

// Requests from inside this process: the HTTP gateway's. Each costs one hop onto the loop; from there it goes the way of
// every other request, and shares its turn.
extension Member {
    /// Asks, and waits at most for `patience`. A write whose time is up may still be applied.
    public func submit(_ body: LocalRequest, within patience: Interval) async -> Answer.Result {
        await submitted(body, within: patience).result
    }

    /// The same, with what a local read tells beside its answer. The request waits for a leader until `sendBy` at most.
    /// `command`: of a write that may be costly.
    public func submitted(
        _ body: LocalRequest, writing command: Command? = nil, within patience: Interval, sendBy: Instant = .never
    ) async -> Answer {
        let deadline = min(loop.now + patience, sendBy)
        var key: ObjectIdentifier?
        defer { if let key { localRequests[key] = nil } }
        return await withCheckedContinuation { continuation in
            // Checked after the `await`: a stop may begin there, and would miss this request.
            guard !isStopping else { return continuation.resume(returning: Answer(id: RequestID(0), result: .failed(.stopping))) }
            Visit.current?.note(body)
            let call = LocalCall(loop, continuation, patience: patience)
            key = ObjectIdentifier(call)
            localRequests[ObjectIdentifier(call)] = call
            ask(body, writing: command, by: call, of: Visit.current, deadline: deadline)
        }
    }

    /// Writes with the member's own rights, also while it stops.
    func submitAsMember(_ command: Command, within patience: Interval) async -> Answer.Result {
        await withCheckedContinuation { continuation in
            ask(asMember: command, by: LocalCall(loop, continuation, patience: patience), deadline: loop.now + patience)
        }.result
    }

    /// Lets a task of the gateway add to its visit's line in the audit trail.
    public func withVisit(_ note: @Sendable (Visit) -> Void) { Visit.current.map(note) }

    public func openSession(within patience: Interval) async -> Answer.Result {
        await submit(.openSession(SessionLimits(at: node.replica.featureLevel)), within: patience)
    }

    /// Whom to hand leadership to; nil for whoever is best.
    public func transferTarget(_ request: Wire.ChangeRequest) throws(Failure) -> MemberID? {
        guard !request.name.isEmpty else { return nil }
        guard let member = node.replica.configuration[name: request.name] else {
            throw Failure(.invalidArgument, "'\(request.name)' is no member of this cluster")
        }
        guard request.address.isEmpty || request.address == member.address else {
            throw Failure(
                .invalidArgument, "'\(member.name)' is at \(member.address), not at \(request.address)")
        }
        return member.id
    }

    /// How this member sees itself and the others, at one moment.
    public func report() -> MemberReport {
        let now = loop.now
        var report = MemberReport(status: status(), counters: counters)
        report.tlsFailures = TLSLedger.shared(on: loop).failures
        let view = node.replica.view
        report.durableIndex = view.durableIndex
        report.hasQuorum = view.leader != nil
        report.isDiskFull = node.replica.isDiskFull
        let health = node.replica.diskHealth
        report.isRepairing = health.isDamaged || node.replica.hasLostEntries
        report.counters.damages += health.damages
        (report.scrubs, report.scrubbedBytes) = (health.scrubs, health.scrubbedBytes)
        report.requestsInFlight = calls.count
        report.watchers = node.replica.watcherCount
        report.counters.answered = calls.answered
        report.counters.waitedNanoseconds = waiting.total(now)
        report.snapshotBytes = node.replica.snapshotBytes
        report.electionTimeout = options.parameters.electionTimeout
        report.heartbeatInterval = options.parameters.heartbeatInterval
        report.deadlineIn = node.replica.deadline - now
        report.peers = view.configuration.members.filter { $0.id != view.id }.map { member in
            var peer = MemberReport.Peer(id: member.id, name: member.name, address: member.address)
            if let connection = node.peer(member.id) {
                peer.isConnected = connection.isGreeted
                peer.httpAddress = connection.httpAddress
            }
            if let progress = view.peers.first(where: { $0.id == member.id }) {
                peer.progress = progress
                peer.lastContact = now - progress.lastContact
                peer.roundTrip = tap.roundTrips[member.id]
            }
            return peer
        }
        report.httpAddress = node.httpAddress
        return report
    }
}

/// What the gateway tells about a member.
public struct MemberReport: Sendable {
    public var status: Wire.Status
    public var counters: Counters
    public var durableIndex: Index = 0
    /// Whether a leader is known: one that hears from no quorum steps down.
    public var hasQuorum = false
    public var isDiskFull = false
    /// Damaged data has yet to be replaced, or lost entries to come again.
    public var isRepairing = false
    public var scrubs = 0
    public var scrubbedBytes = 0
    public var requestsInFlight = 0
    /// How many watch keys here.
    public var watchers = 0
    /// Of the newest snapshot's content; 0 when there is none.
    public var snapshotBytes = 0
    public var electionTimeout = Interval.zero...Interval.zero
    public var heartbeatInterval = Interval.zero
    /// Until the replica next acts by itself: on a follower that nobody writes to, until it campaigns.
    public var deadlineIn = Interval.zero
    public var peers: [Peer] = []
    /// Connections that TLS has refused or ended, by reason.
    public var tlsFailures: [String: UInt64] = [:]
    /// HOST:PORT of this member's gateway.
    public var httpAddress: String?

    public struct Peer: Sendable {
        public var id: MemberID
        public var name: String
        public var address: String
        /// Whether our connection to it stands.
        public var isConnected = false
        public var httpAddress: String?
        /// What a leader knows of it; nil on others.
        public var progress: View.Peer?
        public var lastContact: Interval?
        /// Of the last heartbeat that somebody watched.
        public var roundTrip: Interval?
    }

    /// Since the process started. Of clients' requests of either kind, each counts at the member that was asked: once,
    /// and once more for each allowance that was too small.
    public struct Counters: Sendable {
        /// How often the disk was found damaged, or to have lost entries.
        public var damages = 0
        public var reads: UInt64 = 0
        public var writes: UInt64 = 0
        public var leaderChanges: UInt64 = 0
        /// Requests that were refused because of their callers.
        public var unauthenticated: UInt64 = 0
        public var denied: UInt64 = 0
        public var overQuota: UInt64 = 0
        /// Clients' requests that were answered, and how long all of them have waited together: what the one grows by divided by
        /// what the other grows by is the mean time to an answer (Little's law).
        public var answered: UInt64 = 0
        public var waitedNanoseconds: UInt64 = 0
    }
}
