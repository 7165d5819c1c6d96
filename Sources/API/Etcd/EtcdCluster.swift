import Base
import Consensus
import GRPC
import Server
import Wire

extension EtcdStatus {
    static let badMemberURLs = Status(.invalidArgument, "etcdserver: given member URLs are invalid")
}

// etcd's Cluster service (proto/etcd/rpc.proto). Until a cluster has reservations, changes go to the leader as Cluster.AddServer and
// RemoveServer, which need a running member (docs/internals/decisions/membership.md).
extension EtcdServices {
    func registerCluster() {
        unary("/etcdserverpb.Cluster/MemberList") { call, message throws(Wire.DecodeFailure) in
            guard try call.codec.decodeEtcdMemberList(message) else { return call.reply(call.store.cluster.configuration) }
            call.store.presentRevision(call) { _ in call.reply(call.store.cluster.configuration) }
        }
        unary("/etcdserverpb.Cluster/MemberAdd") { call, message throws(Wire.DecodeFailure) in
            let (urls, isLearner) = try call.codec.decodeEtcdMemberAdd(message)
            guard let urls else { return call.fail(EtcdStatus.badMemberURLs) }
            call.add(Configuration.Reservation(id: MemberID(.random(in: 1 ... .max)), peerURLs: urls, isLearner: isLearner))
        }
        unary("/etcdserverpb.Cluster/MemberRemove") { call, message throws(Wire.DecodeFailure) in
            let id = try call.codec.decodeEtcdMemberID(message)
            call.change(id, .remove(id, isForced: !call.store.options.membership.checksQuorum)) { member in
                call.change(Wire.ChangeRequest(name: member.name, address: ""), removes: true)
            }
        }
        unary("/etcdserverpb.Cluster/MemberPromote") { call, message throws(Wire.DecodeFailure) in
            let id = try call.codec.decodeEtcdMemberID(message)
            call.change(id, .promote(id)) { member in
                guard !member.isVoter else { return call.fail(EtcdStatus.notLearner) }
                call.change(Wire.ChangeRequest(name: member.name, address: member.address))
            }
        }
        unary("/etcdserverpb.Cluster/MemberUpdate") { call, message throws(Wire.DecodeFailure) in
            let (id, urls) = try call.codec.decodeEtcdMemberUpdate(message)
            guard let urls else { return call.fail(EtcdStatus.badMemberURLs) }
            call.change(id, .move(id, peerURLs: urls)) { member in
                if let refusal = call.store.options.refusal(ofDroppingSchemeOf: urls[0]) { return call.fail(refusal) }
                call.change(Wire.ChangeRequest(name: member.name, address: urls[0].endpointAddress, isLearner: member.standing == .learner))
            }
        }
    }
}

extension Call {
    fileprivate func reply(_ configuration: Configuration, added id: MemberID? = nil) {
        let scheme = store.options.listedScheme
        guard let id else { return reply(codec.encodeEtcdMembers(configuration, scheme: scheme, header(0))) }
        reply(codec.encodeEtcdMember(added: id, to: configuration, scheme: scheme, header(0)))
    }

    fileprivate func add(_ place: Configuration.Reservation) {
        let (cluster, rules) = (store.cluster, store.options.membership)
        visit?.note("add the member at \(place.address)")
        let reserve = { cluster.change(.reserve(place, maxLearners: rules.maxLearners), for: self) { self.reply($0, added: place.id) } }
        if cluster.configuration.members.contains(where: { $0.sharesAddress(with: place) }) {
            // The leader may have removed that member just now.
            return cluster.hasReservations ? reserve() : fail(EtcdStatus.peerURLExists)
        }
        if cluster.hasReservations, store.options.listeners.hasPeerListener { return reserve() }
        // A server that runs with --join is added at once, and listed with its name.
        cluster.name(ofServerAt: place.endpoint(at: place.address), for: self) { name in
            guard let name else { return reserve() }
            if let refusal = self.store.options.refusal(ofDroppingSchemeOf: place.endpoint) { return self.fail(refusal) }
            self.change(Wire.ChangeRequest(name: name, address: place.address, isLearner: place.isLearner), isNew: true)
        }
    }

    /// `byName` does the same in a cluster without reservations.
    fileprivate func change(_ id: MemberID, _ change: ListedChange, byName: (Configuration.Member) -> Void) {
        let member = store.cluster.configuration[listed: id]
        visit?.note("member \(member?.name ?? "\(id)")")
        if store.cluster.hasReservations { return store.cluster.change(change, for: self) { self.reply($0) } }
        if let member { byName(member) } else { fail(EtcdStatus.memberNotFound) }
    }

    fileprivate func change(_ request: Wire.ChangeRequest, removes: Bool = false, isNew: Bool = false) {
        store.cluster.askLeader(removes ? .remove : .add, self, request) { [self] response in
            guard response.status != .notLeader, let changed = response.configuration?.configuration else {
                return fail(EtcdStatus.noLeader)
            }
            // It may still have to catch up before it votes, as etcd's new members have.
            if isNew, let member = changed[name: request.name] { return reply(changed, added: member.listedID) }
            if response.status == .ok { reply(changed) } else { fail(EtcdStatus.timedOut) }
        }
    }
}
