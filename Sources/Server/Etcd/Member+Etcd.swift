import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

// etcd's services (proto/etcd).
extension Member {
    func registerEtcdServices() {
        registerEtcdKV()
        registerEtcdWatch()
        registerEtcdLeases()
        registerEtcdMaintenance()
        registerEtcdCluster()
        registerEtcdLocks()
        registerEtcdElections()
        registerEtcdAuth()
        superviseEtcdStreams()
    }

    /// Fails the call and returns false when it needs a leader and there is none, or when this member has left its cluster. A removed
    /// etcd exits, and its clients move on; ours runs until it is stopped, so it sends them away.
    func admitsEtcd(_ call: ServerCall, alsoWhenRemoved: Bool = false) -> Bool {
        // It may still know a leader, but that leader is about to close their connection.
        if node.replica.isRemoved, !alsoWhenRemoved {
            call.fail(EtcdStatus.noConnection)
            return false
        }
        guard node.replica.leader == nil, call.needsLeader else { return true }
        // Followers notice a leader's death at once, and etcd's do not. The watchers that move here from that leader must get in.
        if call.isEtcdStream, counters.leaderChanges > 0, !hasLostLeader { return true }
        call.fail(call.isEtcdStream ? leaderlessStatus : EtcdStatus.noLeader)
        return false
    }

    /// For a stream that requires a leader. "No leader" ends a Go client's watches for good, and a restarted etcd never says it: it
    /// serves no client until it has had a leader.
    var leaderlessStatus: Status { counters.leaderChanges > 0 ? EtcdStatus.noLeader : EtcdStatus.noConnection }

    /// The caller as a user, whatever becomes of its token.
    func user(of call: ServerCall) -> Caller {
        let user = node.replica.auth.userID(of: call.caller)
        return call.caller.isStranger ? user.asStranger : user
    }

    /// Asks for a client of etcd's, who gets what `encode` makes of the outcome.
    func ask(_ body: Request.Body, for call: ServerCall, _ encode: @escaping (Outcome) throws(Failure) -> Bytes) {
        let waiter = PendingCalls.Waiter.then { result in
            do throws(Failure) {
                let outcome = try result.outcome.get()
                if case .failed(let failure) = outcome.result { return call.fail(Status(etcd: failure)) }
                call.reply(try encode(outcome))
            } catch {
                call.fail(Status(etcd: error))
            }
        }
        ask(body, by: call, for: waiter)
    }
}

extension GRPCServer {
    /// A call with one request, on the member's loop.
    func register(
        etcd path: String, of member: Member, _ handle: @escaping (ServerCall, RawSpan) throws(Wire.DecodeFailure) -> Void
    ) {
        let isForOperators = path.hasPrefix("/etcdserverpb.Maintenance/")
        register(reading: path) { [unowned member] call, message throws(Wire.DecodeFailure) in
            guard member.assumeIsolated({ $0.admitsEtcd(call, alsoWhenRemoved: isForOperators) }) else { return }
            // etcd's Go client repeats even a write that ends with DEADLINE_EXCEEDED before its own deadline.
            call.expireLate(with: EtcdStatus.timedOut)
            try handle(call, message)
        }
    }
}

extension ServerCall {
    private static let etcdStreams: [MethodPath] = [
        "/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive", "/v3electionpb.Election/Observe",
        "/etcdserverpb.Maintenance/Snapshot", "/etcdserverpb.KV/RangeStream",
    ]

    var isEtcdStream: Bool { Self.etcdStreams.contains(method) }

    /// Whether the result of a read may be sent now.
    func hasRoom(for result: Answer.Result) -> Bool { hasRoom(forBytes: (try? result.outcome.get().size) ?? 0) }

    /// Its client wants no answer from a member that knows no leader.
    var needsLeader: Bool { metadata("hasleader")?.utf8.elementsEqual("true".utf8) == true }
}
