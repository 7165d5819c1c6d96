import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica

/// The member's state for etcd's streaming calls.
struct EtcdStreams {
    var watching: [ObjectIdentifier: EtcdWatchStream] = [:]
    /// Bytes of events that one turn may send.
    fileprivate(set) var eventBytesPerTurn = 0
    /// The streams that require a leader were ended for the present outage.
    fileprivate var areDismissed = false
}

// What happens to etcd's streams as time passes: lost leaders, progress notifications and shutdown.
extension Member {
    private static let streamCheckPeriod = Interval.milliseconds(200)

    func superviseEtcdStreams() {
        etcdStreams.eventBytesPerTurn = min(64 << 20, server.options.maxOutboundBytes / 8)
        let checks = EventLoop.Timer(loop) { [unowned self] in
            endStreamsThatNeedLeader()
            endOutgrownStreams()
        }
        checks.start(after: Self.streamCheckPeriod, repeating: Self.streamCheckPeriod)
        let progress = EventLoop.Timer(loop) { [unowned self] in requestDueProgress() }
        let period = Interval(nanoseconds: progressInterval.nanoseconds / 10)
        progress.start(after: period, repeating: period)
        server.onDeparture {
            checks.close()
            progress.close()
        }
    }

    /// Whether this member has had no leader for longer than an election takes.
    var hasLostLeader: Bool {
        guard let leaderlessSince else { return false }
        let patience = max(.seconds(2), Interval(nanoseconds: 4 * options.electionTimeout.nanoseconds))
        // A learner has already waited that long when it gives its leader up.
        if !node.replica.isVoter, let silence = node.replica.leaderHeard(before: loop.now) {
            return silence >= patience
        }
        return loop.now - leaderlessSince >= patience
    }

    /// Runs once for each outage: from then on `admitsEtcd` refuses such streams.
    private func endStreamsThatNeedLeader() {
        let isLost = hasLostLeader
        defer { etcdStreams.areDismissed = isLost }
        guard isLost, !etcdStreams.areDismissed else { return }
        server.forEachCall { if $0.isEtcdStream, $0.needsLeader { $0.cancel(with: leaderlessStatus) } }
    }

    /// A response that has begun cannot be withdrawn, so the whole stream ends. Its client resumes, and learns of the compaction.
    private func endOutgrownStreams() {
        let outgrown = etcdStreams.watching.values.filter { $0.output.holdsReader { node.replica.hasOutgrown($0) } }
        for stream in outgrown { end(stream, Status(.unavailable, "a large revision was compacted before this watcher had read it")) }
    }

    /// etcd has the same minimum.
    private var progressInterval: Interval { max(options.watchProgressInterval, .milliseconds(100)) }

    func isProgressDue(_ watch: EtcdWatch) -> Bool {
        watch.wantsProgress && loop.now - watch.toldAt >= progressInterval && watch.stream.output.isWritable
    }

    private func requestDueProgress() {
        let due = etcdStreams.watching.values.flatMap { $0.watches.values.lazy.filter(self.isProgressDue).map(\.listener) }
        if !due.isEmpty { input.turn.watches.append(.report(to: due)) }
    }

    /// Ends all Watch streams, because this member stops or was removed.
    ///
    /// A client resumes a quiet watch from its last event, which the history may no longer hold. So it is told its progress first. etcd
    /// sends no progress unasked, and neither does a store that still has all its history.
    func endEtcdWatches() {
        let mayBeTrimmed = node.replica.compactedRevision > 1 || node.replica.historyStatus.limits.ageMs > 0
        for stream in etcdStreams.watching.values {
            for watch in stream.live where watch.next == nil && (mayBeTrimmed || watch.wantsProgress) {
                guard let sent = watch.sentThrough else { continue }
                let revision = node.replica.progress(of: watch.listener) ?? sent
                if revision >= watch.resumesAt { sendProgress(revision, to: watch) }
            }
            drop(stream)
            stream.call.finish(EtcdStatus.stopped)
        }
    }
}
