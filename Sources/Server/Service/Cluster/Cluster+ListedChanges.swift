import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

// Membership changes from etcd's API. Any member takes them, checks the client's rights, and passes them to the leader.
extension Cluster {
    /// Whether the cluster's feature level allows `change(_:for:then:)`.
    public var hasReservations: Bool { max(engine.node.replica.featureLevel, configuration.neededLevel) >= .reservations }

    /// `then` gets the committed configuration.
    public func change(_ change: ListedChange, for call: Call, then: @escaping (Configuration) -> Void) {
        attempt(change, for: call, retries: 5, then: then)
    }

    /// The retries bridge a leadership transfer, a reconnection, or this member's lag behind the previous change.
    private func attempt(_ change: ListedChange, for call: Call, retries: Int, then: @escaping (Configuration) -> Void) {
        let retry = { [self] (failure: Failure) in
            guard retries > 0, !call.isClosed else { return call.fail(Status(etcd: failure)) }
            OneShot(loop).start(after: .milliseconds(100)) { self.attempt(change, for: call, retries: retries - 1, then: then) }
        }
        let rules = call.store.options.membership
        if rules.checksQuorum, let risk = engine.node.quorumRisk(of: change, settleTime: rules.settleTime, now: loop.now) {
            return retry(risk)
        }
        call.store.authorize(call, for: .administer) { [self] in
            submit(change, for: call) { status, configuration in
                if let configuration { return then(configuration) }
                if status.reason == .notLeader { retry(.noLeader) } else { call.fail(Status(etcd: status)) }
            }
        }
    }

    private func submit(_ change: ListedChange, for call: Call, then: @escaping (Status, Configuration?) -> Void) {
        if isLeader { return call.store.requests.submit(change, until: call.deadline, then: then) }
        guard let leader = leader.flatMap({ configuration[$0] }) else { return then(Status(Failure.notLeader), nil) }
        let message = call.codec.encode(change, Header(cluster: id, from: memberID, to: leader.id))
        let patience = call.deadline == .never ? .seconds(60) : call.deadline - loop.now
        callOut(for: call, to: engine.node.route(to: leader.endpoint), MethodPath(Wire.Path.raftChangeMembers), message, within: patience) {
            result in
            guard result.status.isOK else { return then(result.neverSent ? Status(Failure.notLeader) : result.status, nil) }
            let response = result.decoded { (span) throws(Wire.DecodeFailure) in try call.codec.decodeChangeResponse(span) }
            guard let placed = try? response.get().configuration else { return then(EtcdStatus.leaderFailed, nil) }
            then(.ok, placed.configuration)
        }
    }
}

extension Requests {
    /// The leader's side. The configuration is nil unless the status is OK.
    func submit(_ change: ListedChange, until deadline: Instant, then: @escaping (Status, Configuration?) -> Void) {
        submitAsMember(
            .changeMembers(.listed(change)), adjust: { $0.deadline = deadline },
            then: { answer in
                switch answer.result.members {
                case .success(let configuration): then(.ok, configuration)
                case .failure(let failure): then(Status(failure), nil)
                }
            })
    }
}

extension EtcdStatus {
    public static let memberNotFound = Status(.notFound, "etcdserver: member not found")
    public static let peerURLExists = Status(.failedPrecondition, "etcdserver: Peer URLs already exists")
    public static let notLearner = Status(.failedPrecondition, "etcdserver: can only promote a learner member")
}
