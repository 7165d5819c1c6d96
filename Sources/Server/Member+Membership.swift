import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import TLS
import Wire

// Changes of who the members are (dissertation 4.1): asked of the leader.
extension Member {
    func registerMembershipCalls() {
        server.register(reading: Wire.Path.clusterAddServer) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeChange(message)
            if leads(for: call) { addServer(call, request) }
        }
        server.register(reading: Wire.Path.clusterRemoveServer) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeRemoval(message)
            if leads(for: call) { removeServer(call, request) }
        }
    }

    /// Otherwise the caller is told who does.
    private func leads(for call: ServerCall) -> Bool {
        if node.replica.role != .leader { reply(to: call, .notLeader) }
        return node.replica.role == .leader
    }

    // MARK: Adding

    private func addServer(_ call: ServerCall, _ request: Wire.ChangeRequest) {
        guard MemberOptions.isName(request.name) else {
            return call.fail(Failure(.invalidArgument, "'\(request.name)' is no name of a member"))
        }
        guard let address = HostPort(request.address) else {
            return call.fail(Failure(.invalidArgument, "'\(request.address)' is no HOST:PORT"))
        }
        call.visit?.note("add member \(request.name) at \(address)")
        if call.isMember, let own = call.certificate?.name, own != request.name, node.replica.configuration[name: own] == nil {
            return call.fail(Status(.permissionDenied, "\(own) is no member yet, and may only ask for itself"))
        }
        // The gate judged the call's headers, which may have come long before its message.
        if let refusal = node.replica.refusal(of: .administer, to: call.caller) { return call.fail(refusal.failure) }
        input.newcomers.append(
            Newcomer(
                id: calls.add(.change(call)), deadline: deadline(of: call) ?? .never, name: request.name,
                address: address.description, isLearner: request.isLearner))
    }

    // MARK: Removing

    private func removeServer(_ call: ServerCall, _ request: Wire.ChangeRequest) {
        call.visit?.note("remove member \(request.name.prefix(64))")
        if let known = node.replica.configuration[name: request.name], !request.address.isEmpty, request.address != known.address {
            return call.fail(
                Failure(
                    .invalidArgument, "'\(known.name)' is at \(known.address), not at \(request.address)"))
        }
        ask(
            .changeMembers(.remove(name: request.name, isForced: request.isForced)), deadline: deadline(of: call), as: call.caller,
            for: .change(call))
    }

    // MARK: The answer

    /// A little before the caller gives up, so that it hears what held the change back.
    private func deadline(of call: ServerCall) -> Instant? {
        call.deadline.map { deadline in
            let left = deadline > loop.now ? (deadline - loop.now).nanoseconds : 0
            return loop.now + Interval(nanoseconds: left - min(left / 10, 250_000_000))
        }
    }

    func reply(toChange call: ServerCall, _ result: Answer.Result) {
        switch result.members {
        case .success: reply(to: call, .ok)
        case .failure(let failure) where failure == .notLeader: reply(to: call, .notLeader)
        case .failure(let failure) where failure.code == .deadlineExceeded:
            reply(to: call, .timeout, failure.message)
        case .failure(let failure): call.fail(failure)
        }
    }

    func reply(to call: ServerCall, _ status: Wire.ChangeStatus, _ message: String = "") {
        // To gRPC all of these are OK.
        if status != .ok { call.visit?.outcome = status == .notLeader ? "NOT_LEADER" : "DEADLINE_EXCEEDED" }
        call.reply(codec.encode(changeResponse(status, message)))
    }

    private func changeResponse(_ status: Wire.ChangeStatus, _ message: String) -> Wire.ChangeResponse {
        let view = node.replica.view
        return Wire.ChangeResponse(
            status: status, leaderHint: view.leader.flatMap { view.configuration[$0]?.address } ?? "",
            configuration: PlacedConfiguration(index: view.configurationIndex, configuration: view.configuration), message: message)
    }
}

extension Configuration {
    /// "n1, n2, n3 (joining)": for the log.
    var summary: String {
        members.sorted { $0.name < $1.name }.map { member in
            switch member.standing {
            case .voter: member.name
            case .joining: "\(member.name) (joining)"
            case .learner: "\(member.name) (learner)"
            }
        }.joined(separator: ", ")
    }
}
