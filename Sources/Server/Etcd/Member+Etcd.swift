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
    var needsLeader: Bool { metadata("hasleader")?.utf8.elementsEqual("true".utf8) == true }
}
