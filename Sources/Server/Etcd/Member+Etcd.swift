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

    /// Lends a version of the store to `encode`, on a thread where nobody waits for it.
    func read(
        for call: ServerCall, _ right: Right, _ encode: @escaping @Sendable (FrozenKeyspace, Wire.Etcd.Header) throws(Status) -> Bytes
    ) {
        let waiter = PendingCalls.Waiter.then { [self] result in
            switch result.frozen {
            case .success(let keyspace):
                let header = etcdHeader(revision: keyspace.revision)
                let isUnderWay = loop.work {
                    Result<Bytes, Status> { () throws(Status) in try encode(keyspace, header) }
                } then: { result in
                    switch result {
                    case .success(let message): call.reply(message)
                    case .failure(let status): call.fail(status)
                    }
                }
                if !isUnderWay { call.fail(EtcdStatus.tooManyRequests) }
            case .failure(let failure): call.fail(Dismissal(failure: failure))
            }
        }
        ask(.freeze(.linearizable, for: right), by: call, for: waiter)
    }
}

extension GRPCServer {
    /// A call with one request, on the member's loop.
    func register(
        etcd path: String, of member: Member, _ handle: @escaping (ServerCall, RawSpan) throws(Wire.DecodeFailure) -> Void
    ) {
        register(reading: path) { [unowned member] call, message throws(Wire.DecodeFailure) in
            guard !call.needsLeader || member.assumeIsolated({ $0.node.replica.leader != nil }) else {
                return call.fail(EtcdStatus.noLeader)
            }
            try handle(call, message)
        }
    }
}

extension ServerCall {
    /// Its client wants no answer from a member that knows no leader.
    var needsLeader: Bool { metadata("hasleader") == "true" }
}
