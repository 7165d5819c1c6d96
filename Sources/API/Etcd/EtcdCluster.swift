import Base
import Consensus
import GRPC
import Server
import Wire

extension EtcdStatus {
    static let memberNotFound = Status(.notFound, "etcdserver: member not found")
    static let badMemberURLs = Status(.invalidArgument, "etcdserver: given member URLs are invalid")
    static let peerURLExists = Status(.failedPrecondition, "etcdserver: Peer URLs already exists")
    static let notLearner = Status(.failedPrecondition, "etcdserver: can only promote a learner member")
}

// etcd's Cluster service (proto/etcd/rpc.proto). Changes go to the leader as our own clients ask for them: Cluster.AddServer and
// RemoveServer. etcd adds a member that is not started yet; a member of ours must run, as the leader asks it who it is
// (docs/internals/decisions/membership.md).
extension EtcdServices {
    func registerCluster() {
        unary("/etcdserverpb.Cluster/MemberList") { call, message throws(Wire.DecodeFailure) in
            guard try call.codec.decodeEtcdMemberList(message) else { return call.reply(call.members) }
            call.store.presentRevision(call) { _ in call.reply(call.members) }
        }
        unary("/etcdserverpb.Cluster/MemberAdd") { call, message throws(Wire.DecodeFailure) in
            let (addresses, isLearner) = try call.codec.decodeEtcdMemberAdd(message)
            guard let address = addresses?.first?.description else { return call.fail(EtcdStatus.badMemberURLs) }
            guard !call.members.contains(where: { $0.address == address }) else { return call.fail(EtcdStatus.peerURLExists) }
            call.visit?.note("add the member at \(address)")
            call.store.cluster.name(ofServerAt: address, for: call) {
                call.change(Wire.ChangeRequest(name: $0, address: address, isLearner: isLearner), isNew: true)
            }
        }
        unary("/etcdserverpb.Cluster/MemberRemove") { call, message throws(Wire.DecodeFailure) in
            guard let member = call.member(try call.codec.decodeEtcdMemberID(message)) else { return }
            call.change(Wire.ChangeRequest(name: member.name, address: ""), removes: true)
        }
        unary("/etcdserverpb.Cluster/MemberPromote") { call, message throws(Wire.DecodeFailure) in
            guard let member = call.member(try call.codec.decodeEtcdMemberID(message)) else { return }
            guard !member.isVoter else { return call.fail(EtcdStatus.notLearner) }
            call.change(Wire.ChangeRequest(name: member.name, address: member.address))
        }
        unary("/etcdserverpb.Cluster/MemberUpdate") { call, message throws(Wire.DecodeFailure) in
            let (id, addresses) = try call.codec.decodeEtcdMemberUpdate(message)
            guard let address = addresses?.first?.description else { return call.fail(EtcdStatus.badMemberURLs) }
            guard let member = call.member(id) else { return }
            call.change(Wire.ChangeRequest(name: member.name, address: address, isLearner: member.standing == .learner))
        }
    }
}

extension Call {
    fileprivate var members: [Configuration.Member] { store.cluster.configuration.members }

    /// Of the members' URLs. While a cluster changes over, every member still takes plain text.
    private var scheme: String { store.options.credentials == nil || store.options.isInsecure ? "http://" : "https://" }

    /// Nil when there is none, which the call is told.
    fileprivate func member(_ id: MemberID) -> Configuration.Member? {
        let member = store.cluster.configuration[id]
        visit?.note("member \(member?.name ?? "\(id)")")
        if member == nil { fail(EtcdStatus.memberNotFound) }
        return member
    }

    fileprivate func reply(_ members: [Configuration.Member]) { reply(codec.encodeEtcdMembers(members, scheme: scheme, header(0))) }

    fileprivate func change(_ request: Wire.ChangeRequest, removes: Bool = false, isNew: Bool = false) {
        store.cluster.askLeader(self, request, removes: removes) { [self] response in
            guard response.status != .notLeader, let changed = response.configuration?.configuration else {
                return fail(EtcdStatus.noLeader)
            }
            if isNew, let member = changed[name: request.name] {
                // It may still have to catch up before it votes, as etcd's new members have.
                return reply(codec.encodeEtcdMember(added: member, to: changed.members, scheme: scheme, header(0)))
            }
            if response.status == .ok { reply(changed.members) } else { fail(Status(.unavailable, response.message)) }
        }
    }
}
