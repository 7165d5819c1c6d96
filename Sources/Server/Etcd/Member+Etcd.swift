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
    }

    /// Fails the call and returns false when it needs a leader and there is none, or when this member has left its cluster. A removed
    /// etcd exits, and its clients move on; ours runs until it is stopped, so it sends them away.
    func admitsEtcd(_ call: ServerCall, alsoWhenRemoved: Bool = false) -> Bool {
        // It may still know a leader, but that leader is about to close their connection.
        if node.replica.isRemoved, !alsoWhenRemoved {
            call.fail(EtcdStatus.noConnection)
            return false
        }
        guard node.replica.leader == nil else { return true }
        if call.needsLeader { call.fail(EtcdStatus.noLeader) }
        return !call.needsLeader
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
    /// Its client wants no answer from a member that knows no leader.
    var needsLeader: Bool { metadata("hasleader")?.utf8.elementsEqual("true".utf8) == true }
}
