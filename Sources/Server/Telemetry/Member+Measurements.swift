public import Base
import Consensus
public import EventLoop
public import GRPC
import Node
import Replica
import Storage

/// What a member has measured since it started, beyond `MemberReport`. docs/MONITORING.md says what each figure means.
public struct Measurements: Sendable {
    /// By gRPC method or HTTP route.
    public var requests: [String: CallDurations]
    public var refusals: [(reason: String, count: UInt64)]
    public var turns: Durations
    public var turnWork: Durations
    public var syncs: Durations
    /// For how long the present write of the log has been running.
    public var pendingSync: Interval
    public var commits: Durations
    public var applies: Durations
    public var roundTrips: [(peer: String, durations: Durations)]
    public var diskQueues: [(lane: String, count: Int)]
    public var connections: Int
    public var unsentBytes: Int
    public var store: (keys: Int, leases: Int)
    public var sessions: Int
    public var memoryBudget: Int
    /// Nil without traces.
    public var spans: (exported: Int, dropped: Int)?
}

/// A request that the gateway has answered. Its route is one of a fixed set.
public typealias AnsweredRoute = (method: String, route: String, status: Int, code: StatusCode, time: Range<Instant>)

/// The instruments that a member keeps itself. Its loop, disk, server and connections have their own.
struct Meters {
    var commits = CommitTimer()
    var applies = Durations()
    var applied: Index = 0
    var refusals: [RefusalReason: UInt64] = [:]
    var routes: [String: CallDurations] = [:]
    var timer: EventLoop.Timer?
}

extension Member {
    func startMeasuring() {
        meters.applied = node.replica.appliedIndex
        meters.timer = EventLoop.Timer(loop) { [unowned self] in
            for (id, connection) in connections where node.reaches(id) { connection.measureRoundTrip(self) }
            tracer?.exporter.flush()
        }
        meters.timer?.start(after: .seconds(1), repeating: .seconds(1))
    }

    /// The node has just taken the step that began at `start`. It reads no clock itself, so applying is timed with the whole step.
    func measureStep(since start: Instant) {
        meters.commits.turn(leading: node.replica.role == .leader ? node.replica.term : nil, node.replica.logEnds, at: start)
        guard node.replica.appliedIndex != meters.applied else { return }
        meters.applied = node.replica.appliedIndex
        meters.applies.note(loop.now - start)
    }

    /// Ends a visit over HTTP. `answered` is nil for a request that is not measured.
    public func end(_ visit: Visit, outcome: String, bytes: UInt64, _ answered: AnsweredRoute?) {
        end(visit, outcome: outcome, bytes: bytes)
        guard let answered else { return }
        meters.routes[answered.route, default: CallDurations()].note(answered.code, answered.time.upperBound - answered.time.lowerBound)
        trace(visit, answered)
    }

    public func measurements() -> Measurements {
        let ofCallers = [("unauthenticated", counters.unauthenticated), ("denied", counters.denied), ("quota", counters.overQuota)]
        return Measurements(
            requests: server.clientDurations.merging(meters.routes) { call, _ in call },
            refusals: ofCallers + RefusalReason.allCases.map { ($0.rawValue, meters.refusals[$0] ?? 0) },
            turns: loop.turnTimes, turnWork: loop.turnWork.durations, syncs: disk.syncs,
            pendingSync: disk.syncingSince.map { loop.now - $0 } ?? .zero,
            commits: meters.commits.durations, applies: meters.applies,
            roundTrips: node.replica.configuration.members.compactMap { peer in connections[peer.id].map { (peer.name, $0.roundTrips) } },
            diskQueues: disk.queues, connections: server.connectionCount, unsentBytes: server.outboundBytes,
            store: node.replica.storeCounts, sessions: node.replica.sessionCount, memoryBudget: options.memory.bytes,
            spans: tracer?.exporter.counts)
    }

    /// Asks the file system, and may block: not for the member's loop.
    public nonisolated func diskUsage() -> (dataBytes: Int?, space: (free: Int, size: Int)?) {
        do {
            return (try directory.list().reduce(0) { $0 + $1.size }, directory.executor.space)
        } catch {
            // A file was renamed during the listing: this scrape goes without the figure.
            return (nil, directory.executor.space)
        }
    }
}
