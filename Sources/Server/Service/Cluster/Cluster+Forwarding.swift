import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Node
import Wire

// Any member takes a change of members or of leadership, checks the client's rights, and passes it to the leader.
extension Cluster {
    public enum ChangeKind: Equatable {
        case add, remove, transfer
        case set(Wire.MemberSetting)

        fileprivate var path: String {
            switch self {
            case .add: Wire.Path.clusterAddServer
            case .remove: Wire.Path.clusterRemoveServer
            case .transfer: Wire.Path.clusterTransferLeadership
            case .set: Wire.Path.clusterSetMember
            }
        }
    }

    /// Answers NOT_LEADER if this member neither leads nor can pass the request on.
    public func change(_ kind: ChangeKind, _ call: Call, _ request: Wire.ChangeRequest, then: @escaping Changed) {
        guard MemberCalls.isMeant(call, for: memberID) else {
            return call.fail(Failure(.unavailable, "another member answers at the leader's address: check DNS", notApplied: true))
        }
        guard canForward(kind, call, request) else { return changeHere(kind, call, request, then: then) }
        askLeader(kind, call, request, then: then)
    }

    public func askLeader(_ kind: ChangeKind, _ call: Call, _ request: Wire.ChangeRequest, then: @escaping Changed) {
        // The leader will see this member's certificate, not the client's: so the client is judged here, by the present roles.
        call.store.authorize(call, for: .administer) { [self] in
            guard !isLeader, let leader = leader.flatMap({ configuration[$0] }) else { return changeHere(kind, call, request, then: then) }
            call.visit?.note(subject(of: kind, request))
            var forwarded = request
            forwarded.mayBePassedOn = false
            let message =
                switch kind {
                case .add, .transfer: call.codec.encode(forwarded)
                case .remove: call.codec.encode(removal: forwarded)
                case .set(let setting): call.codec.encodeSetMember(name: request.name, to: setting)
                }
            let header = call.visit?.token ?? call.exchange.metadata("token") ?? call.exchange.metadata("authorization")
            let token = header?.split(separator: " ").last.map(String.init)
            let patience = call.deadline == .never ? .seconds(60) : call.deadline - loop.now
            callOut(for: call, to: engine.node.route(to: leader.endpoint), token: token, MethodPath(kind.path), message, within: patience) {
                self.relay($0, of: kind, to: call, then: then)
            }
        }
    }

    private func canForward(_ kind: ChangeKind, _ call: Call, _ request: Wire.ChangeRequest) -> Bool {
        guard let leader, engine.node.reaches(leader), !MemberCalls.isForwarded(call) else { return false }
        // "Whoever is best" asks this member to give up its own leadership.
        if kind == .transfer, request.name.isEmpty { return false }
        // A newcomer may add only itself, which the leader checks by its certificate.
        let showsNewCertificate = call.visit?.memberName.map { configuration[name: $0] == nil } == true
        if request.isFromNewcomer || showsNewCertificate { return false }
        // A member that lags could not check the client's rights.
        return isReady || request.mayBePassedOn
    }

    private func changeHere(_ kind: ChangeKind, _ call: Call, _ request: Wire.ChangeRequest, then: @escaping Changed) {
        switch kind {
        case .add: add(call, request, then: then)
        case .remove: remove(call, request, then: then)
        case .transfer: transferLeadership(call, request, then: then)
        case .set(let setting): set(call, request, to: setting, then: then)
        }
    }

    private func relay(_ result: UnaryResult, of kind: ChangeKind, to call: Call, then: Changed) {
        if result.neverSent { return then(response(.notLeader, to: call)) }
        guard result.isOK else {
            let notApplied = result.trailers[Metadata.notAppliedName] == "1"
            let status = call.dialect == .native ? result.status : Status(etcd: result.status, notApplied: notApplied)
            return call.fail(status, trailers: notApplied ? .notApplied : Metadata())
        }
        let decoded = result.decoded { (span) throws(Wire.DecodeFailure) in try call.codec.decodeChangeResponse(span) }
        guard let response = call.value(of: decoded.mapError { Failure(.unknown, $0.reason) }) else { return }
        noteOutcome(response.status, of: call)
        then(response)
    }

    /// For the audit trail. Only this member's line is sure to name the client.
    func subject(of kind: ChangeKind, _ request: Wire.ChangeRequest) -> String {
        switch kind {
        case .add: "add member \(request.name.prefix(64)) at \(request.address.abridged)"
        case .remove: "remove member \(request.name.prefix(64))"
        case .transfer: "hand leadership to \(request.name.prefix(64))"
        case .set(.priority(let priority)): "set the priority of member \(request.name.prefix(64)) to \(priority)"
        case .set(.voter(let isVoter)): "\(isVoter ? "promote" : "demote") member \(request.name.prefix(64))"
        }
    }
}
