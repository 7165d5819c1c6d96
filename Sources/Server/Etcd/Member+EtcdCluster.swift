import Keyspace
import Base
import Consensus
import EventLoop
import GRPC
import LogFormat
import Node
import Replica
import Wire

extension EtcdStatus {
    static let memberNotFound = Status(.notFound, "etcdserver: member not found")
    static let badMemberURLs = Status(.invalidArgument, "etcdserver: given member URLs are invalid")
    static let peerURLExists = Status(.failedPrecondition, "etcdserver: Peer URLs already exists")
    static let notLearner = Status(.failedPrecondition, "etcdserver: can only promote a learner member")
}

// etcd's Cluster service (proto/etcd/rpc.proto). Changes go to the leader as our own clients ask for them: Cluster.AddServer and
// RemoveServer. etcd adds a member that is not started yet; a member of ours must run, as the leader asks it who it is
// (docs/decisions/joining.md).
extension Member {
    func registerEtcdCluster() {
        server.register(etcd: "/etcdserverpb.Cluster/MemberList", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let members = { [self] in codec.encodeEtcdMembers(node.replica.configuration.members, scheme: scheme, etcdHeader(revision: 0)) }
            guard try codec.decodeEtcdMemberList(message) else { return call.reply(members()) }
            ask(Self.presentRevision, for: call) { _ in members() }
        }
        server.register(etcd: "/etcdserverpb.Cluster/MemberAdd", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let (addresses, isLearner) = try codec.decodeEtcdMemberAdd(message)
            guard let address = addresses?.first?.description else { return call.fail(EtcdStatus.badMemberURLs) }
            guard !node.replica.configuration.members.contains(where: { $0.address == address }) else {
                return call.fail(EtcdStatus.peerURLExists)
            }
            call.visit?.note("add the member at \(address)")
            add(call, address, isLearner: isLearner)
        }
        server.register(etcd: "/etcdserverpb.Cluster/MemberRemove", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            guard let member = member(try codec.decodeEtcdMemberID(message), for: call) else { return }
            let request = codec.encode(removal: Wire.ChangeRequest(name: member.name, address: ""))
            changeMembers(for: call, Wire.Path.clusterRemoveServer, request)
        }
        server.register(etcd: "/etcdserverpb.Cluster/MemberPromote", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            guard let member = member(try codec.decodeEtcdMemberID(message), for: call) else { return }
            guard !member.isVoter else { return call.fail(EtcdStatus.notLearner) }
            let request = codec.encode(Wire.ChangeRequest(name: member.name, address: member.address))
            changeMembers(for: call, Wire.Path.clusterAddServer, request)
        }
        server.register(etcd: "/etcdserverpb.Cluster/MemberUpdate", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let (id, addresses) = try codec.decodeEtcdMemberUpdate(message)
            guard let address = addresses?.first?.description else { return call.fail(EtcdStatus.badMemberURLs) }
            guard let member = member(id, for: call) else { return }
            let isLearner = member.standing == .learner
            let request = codec.encode(Wire.ChangeRequest(name: member.name, address: address, isLearner: isLearner))
            changeMembers(for: call, Wire.Path.clusterAddServer, request)
        }
    }

    /// Nil when there is none, which the call is told.
    private func member(_ id: MemberID, for call: ServerCall) -> Configuration.Member? {
        let member = node.replica.configuration[id]
        if member == nil { call.fail(EtcdStatus.memberNotFound) }
        call.visit?.note("member \(member?.name ?? "\(id)")")
        return member
    }

    /// Whoever answers there says its name.
    private func add(_ call: ServerCall, _ address: String, isLearner: Bool) {
        callOut(for: call, to: address, .hello, codec.encode(node.hello(to: 0)), within: PeerConnection.helloTimeout) { [self] result in
            switch result.hello {
            case .success(let hello):
                let request = codec.encode(Wire.ChangeRequest(name: hello.name, address: address, isLearner: isLearner))
                changeMembers(for: call, Wire.Path.clusterAddServer, request, added: hello.name)
            case .failure(let failure):
                call.fail(
                    Status(
                        .failedPrecondition,
                        "no member answers at \(address) (\(failure.reason)). A new member adds itself: swiftwaterd --name NAME "
                            + "--data-dir EMPTY-DIR --listen \(address) --join \(node.address)"))
            }
        }
    }

    /// `added`: who is new, for MemberAdd.
    private func changeMembers(for call: ServerCall, _ path: String, _ request: Bytes, added: String? = nil) {
        // The leader will see this member's certificate, not the client's: so the client is judged here, by the present roles.
        let waiter = PendingCalls.Waiter.then { [unowned self] answer in
            if case .failed(let failure) = answer { return call.fail(Status(etcd: failure)) }
            askLeader(for: call, path, request, added: added)
        }
        ask(.freeze(.linearizable, for: .administer), by: call, for: waiter)
    }

    /// The leader may be this member.
    private func askLeader(for call: ServerCall, _ path: String, _ request: Bytes, added: String?) {
        guard let leader = node.replica.leader.flatMap({ node.replica.configuration[$0] }) else { return call.fail(EtcdStatus.noLeader) }
        let patience = call.deadline.map { $0 - loop.now } ?? .seconds(60)
        let answered = { [self] (result: UnaryResult) in
            guard result.status.isOK else { return call.fail(result.status) }
            let answer = result.decoded { (span) throws(Wire.DecodeFailure) in try codec.decodeChangeResponse(span) }
            guard case .success(let response) = answer, response.status != .notLeader,
                let members = response.configuration?.configuration.members
            else { return call.fail(EtcdStatus.noLeader) }
            if let member = members.first(where: { $0.name == added }) {
                // It may still have to catch up before it votes, as etcd's new members have.
                call.reply(codec.encodeEtcdMember(added: member, to: members, scheme: scheme, etcdHeader(revision: 0)))
            } else if response.status == .ok {
                call.reply(codec.encodeEtcdMembers(members, scheme: scheme, etcdHeader(revision: 0)))
            } else {
                call.fail(Status(.unavailable, response.message))
            }
        }
        if leader.id == node.identity.member {
            callItself(path, request, for: call.visit, within: patience, answered)
        } else {
            let token = call.metadata("token") ?? call.metadata("authorization") ?? call.visit?.token
            callOut(for: call, to: leader.address, token: token, MethodPath(path), request, within: patience, answered)
        }
    }

    /// Each such call opens a connection. Many would take the descriptors that the disk needs.
    private func callOut(
        for call: ServerCall, to address: String, token: String? = nil, _ path: MethodPath, _ request: Bytes, within patience: Interval,
        _ answered: @escaping (UnaryResult) -> Void
    ) {
        guard callsOut < Self.maxCallsOut else { return call.fail(EtcdStatus.tooManyRequests) }
        callsOut += 1
        OneCall.make(on: loop, to: address, by: options, token: token, path, request, timeout: patience) { [self] result in
            callsOut -= 1
            answered(result)
        }
    }
}

extension Member {
    /// Of the members' URLs. While a cluster changes over, every member still takes plain text.
    fileprivate var scheme: String { options.credentials == nil || options.isInsecure ? "http://" : "https://" }
}
