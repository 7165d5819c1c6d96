import Admission
import Base
import EventLoop
import GRPC
import Keyspace
import Server
import Watch

/// What happens to etcd's streaming calls as time passes: lost leaders, compactions and shutdown.
final class EtcdStreams {
    private let store: Store
    private var watching: [ObjectIdentifier: EtcdWatchStream] = [:]
    private var needingLeader: [ObjectIdentifier: Call] = [:]
    private var streamsOpened: UInt64 = 0
    /// etcd has the same minimum.
    private let progressInterval: Interval

    /// Its timer ends with the loop.
    init(_ store: Store) {
        (self.store, progressInterval) = (store, max(store.options.watchProgressInterval, .milliseconds(100)))
        let checks = Interval.milliseconds(200)
        EventLoop.Timer(store.loop, check).start(after: checks, repeating: checks)
        store.watches.onEndAll = { [unowned self] in for stream in watching.values { stream.sayFarewell() } }
    }

    /// Fails the call and returns false when it needs a leader and there is none, or when this member has left its cluster. A removed
    /// etcd exits, and its clients move on; ours runs until it is stopped, so it sends them away.
    func admit(_ call: Call, isStream: Bool, alsoWhenRemoved: Bool = false) -> Bool {
        let cluster = store.cluster
        // It may still know a leader, but that leader is about to close their connection.
        if cluster.isRemoved, !alsoWhenRemoved {
            call.fail(EtcdStatus.noConnection)
            return false
        }
        guard isStream || cluster.leader == nil, call.needsLeader else { return true }
        // Followers notice a leader's death at once, and etcd's do not. The watchers that move here from that leader must get in.
        guard isStream, cluster.leaderChanges > 0, !cluster.hasLostLeader else {
            call.fail(isStream ? leaderlessStatus : EtcdStatus.noLeader)
            return false
        }
        let id = ObjectIdentifier(call)
        needingLeader[id] = call
        call.whenEnded { [self] in needingLeader[id] = nil }
        return true
    }

    func serveWatches(_ call: Call) {
        let id = ObjectIdentifier(call)
        streamsOpened += 1
        watching[id] = EtcdWatchStream(call, number: streamsOpened, progressInterval: progressInterval)
        call.whenEnded { [self] in watching[id] = nil }
    }

    /// "No leader" ends a Go client's watches for good, and a restarted etcd never says it: it serves no client until it has had a leader.
    private var leaderlessStatus: Status { store.cluster.leaderChanges > 0 ? EtcdStatus.noLeader : EtcdStatus.noConnection }

    private func check() {
        if store.cluster.hasLostLeader { for call in needingLeader.values { call.fail(leaderlessStatus) } }
        // A response that has begun cannot be withdrawn, so the whole stream ends. Its client resumes, and learns of the compaction.
        for stream in watching.values where stream.output.backlog.holdsReader(where: store.watches.hasOutgrown) {
            stream.call.fail(Status(.unavailable, "a large revision was compacted before this watcher had read it"))
        }
    }
}
