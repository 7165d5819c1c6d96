import Admission
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

// Changes of members and of leadership (dissertation 4.1 and 3.10). Only a leader makes them; another member names the leader.
extension Cluster {
    public typealias Changed = (Wire.ChangeResponse) -> Void

    func add(_ call: Call, _ request: Wire.ChangeRequest, then reply: @escaping Changed) {
        let then: Changed = { [self] response in
            var response = response
            if request.isFromNewcomer {
                response.leaderHint = leader.flatMap { configuration[$0] }.map { $0.endpoint(at: $0.address) } ?? ""
            }
            reply(response)
        }
        guard isLeader else { return then(response(.notLeader, to: call)) }
        guard MemberOptions.isName(request.name) else {
            return call.fail(Failure(.invalidArgument, "'\(request.name.abridged)' is not a valid member name"))
        }
        // Clients know a member by its client address.
        let known = request.isFromNewcomer ? nil : configuration[name: request.name]
        let peerAddress = known?.clientAddress == request.address.bareAddress ? known?.address : nil
        guard let address = HostPort(peerAddress ?? request.address.bareAddress) else {
            return call.fail(Failure(.invalidArgument, "'\(request.address.abridged)' is not a valid HOST:PORT"))
        }
        if peerAddress == nil, let refusal = call.store.options.refusal(ofDroppingSchemeOf: request.address) { return call.fail(refusal) }
        call.visit?.note("add member \(request.name) at \(address)")
        if let own = call.visit?.memberName, configuration[name: own] == nil {
            guard own == request.name else {
                return call.fail(Status(.permissionDenied, "\(own) is not a member yet and may only add itself"))
            }
            // Since the call's headers, authentication may have been turned on, or its member removed.
            guard !engine.node.replica.isAuthOn else { return call.fail(AuthRefusal.unknownCaller.failure) }
        }
        let calls = MemberCalls(store: call.store)
        guard !calls.needsAdministrator(call, toAdd: request.name) else { return call.fail(AuthRefusal.unknownCaller.failure) }
        if let refusal = calls.refusal(ofNewMember: request.name) { return call.fail(refusal) }
        // The gate judged the call's headers, which may have come long before its message.
        if let refusal = call.store.gate.refusal(of: .administer, to: call) { return call.fail(refusal.failure) }
        engine.input.newcomers.append(
            Newcomer(
                id: call.store.requests.expect(waiter(call, then)), deadline: deadline(of: call), name: request.name,
                address: address.description, isLearner: request.isLearner, isOwnRequest: request.isFromNewcomer))
    }

    func remove(_ call: Call, _ request: Wire.ChangeRequest, then: @escaping Changed) {
        guard isLeader else { return then(response(.notLeader, to: call)) }
        call.visit?.note("remove member \(request.name.prefix(64))")
        if let failure = wrongAddress(in: request) { return call.fail(failure) }
        let change = MemberChange.remove(name: request.name, isForced: request.isForced)
        call.store.requests.submit(.changeMembers(change), for: call, waiter(call, then)) { $0.deadline = deadline(of: call) }
    }

    func set(_ call: Call, _ request: Wire.ChangeRequest, to setting: Wire.MemberSetting, then: @escaping Changed) {
        guard isLeader else { return then(response(.notLeader, to: call)) }
        call.visit?.note(subject(of: .set(setting), request))
        guard configuration[name: request.name] != nil else { return call.fail(unknownMember(request.name)) }
        let change: MemberChange =
            switch setting {
            case .priority(let priority): .setPriority(priority, name: request.name)
            case .voter(let isVoter): .setVoting(isVoter, name: request.name)
            }
        call.store.requests.submit(.changeMembers(change), for: call, waiter(call, then)) { $0.deadline = deadline(of: call) }
    }

    /// Without a name, to whichever member is best.
    public func transferLeadership(_ call: Call, _ request: Wire.ChangeRequest, then: @escaping Changed) {
        guard isLeader else { return then(response(.notLeader, to: call)) }
        let target = configuration[name: request.name]?.id
        guard target != nil || request.name.isEmpty else { return call.fail(unknownMember(request.name)) }
        if let failure = wrongAddress(in: request) { return call.fail(failure) }
        guard target != memberID else {
            return then(response(.ok, priorityNotice(on: request.name, "already leads, but may hand over at any time"), to: call))
        }
        if target != nil { call.visit?.note("hand leadership to \(request.name)") }
        let waiter = waiter(call) { [self] response in
            var response = response
            if response.status == .ok { response.message = priorityNotice(on: request.name, "leads for only 5 minutes") }
            then(response)
        }
        call.store.requests.submit(.transferLeadership(to: target), for: call, waiter)
    }

    /// Tells the operator that the priorities will undo a transfer. Empty if they will not.
    private func priorityNotice(on name: String, _ outlook: String) -> String {
        guard let target = configuration[name: name],
            let preferred = configuration.members.filter(\.isVoter).max(by: { $0.priority < $1.priority }),
            preferred.priority > target.priority
        else { return "" }
        return "\(name) \(outlook), because \(preferred.name) has a higher priority. "
            + "To make the transfer last: swiftwater set-member \(name) --priority \(preferred.priority)"
    }

    private func unknownMember(_ name: String) -> Failure {
        Failure(.invalidArgument, "'\(name.abridged)' is not a member of this cluster")
    }

    /// Gives the name of a server that runs at `address` and waits to be added; nil when its place is to be reserved instead.
    public func name(ofServerAt address: String, for call: Call, then: @escaping (String?) -> Void) {
        let hello = call.codec.encode(engine.node.hello(to: 0))
        callOut(for: call, to: address, .hello, hello, within: call.store.options.peerTimeouts.answer / (hasReservations ? 4 : 1)) {
            [self] result in
            if hasReservations {
                return then(
                    (try? result.hello.get()).flatMap { $0.cluster == id && !engine.node.replica.hasRemoved($0.from) ? $0.name : nil })
            }
            let advice = "swiftwaterd --name NAME --data-dir EMPTY-DIR --listen \(address.endpointAddress) --join \(engine.node.address)"
            let name = result.hello.map(\.name).mapError {
                Failure(
                    .failedPrecondition,
                    "no member answers at \(address) (\($0.reason)). Until swiftwater upgrade finalize has run, a new member adds itself: \(advice)"
                )
            }
            call.value(of: name).map(then)
        }
    }

    /// Each such call opens a connection. Many would take the descriptors that the disk needs.
    func callOut(
        for call: Call, to address: String, token: String? = nil, _ path: MethodPath, _ request: Bytes, within patience: Interval,
        then: @escaping (UnaryResult) -> Void
    ) {
        guard call.store.ledger.take(.callsOut, for: call.flow) else { return call.fail(.tooManyWaiting) }
        let caller = path == .hello ? Metadata() : MemberCalls.metadata(forwarding: call.caller, to: leader)
        OneCall.make(on: loop, to: address, by: call.store.options, token: token, path, request, metadata: caller, timeout: patience) {
            result in
            call.store.ledger.release(.callsOut, for: call.flow)
            then(result)
        }
    }

    private func wrongAddress(in request: Wire.ChangeRequest) -> Failure? {
        guard let known = configuration[name: request.name], !request.address.isEmpty,
            ![known.address, known.clientAddress].contains(request.address.bareAddress)
        else {
            return nil
        }
        return Failure(.invalidArgument, "'\(known.name)' is at \(known.address), not at \(request.address.abridged)")
    }

    /// A little before the caller gives up, so that it hears what held the change back.
    private func deadline(of call: Call) -> Instant {
        guard call.deadline != .never else { return .never }
        let left = call.deadline > loop.now ? (call.deadline - loop.now).nanoseconds : 0
        return loop.now + Interval(nanoseconds: left - min(left / 10, 250_000_000))
    }

    private func waiter(_ call: Call, _ then: @escaping Changed) -> Requests.Waiter {
        .answer(call) { [self] answer in
            switch answer.result {
            case .failed(let failure) where failure.reason == .notLeader: then(response(.notLeader, to: call))
            case .failed(let failure) where failure.code == .deadlineExceeded: then(response(.timeout, failure.message, to: call))
            case .failed(let failure): call.fail(failure)
            default: then(response(.ok, to: call))
            }
        }
    }

    /// To gRPC, every status is OK.
    func noteOutcome(_ status: Wire.ChangeStatus, of call: Call) {
        if status != .ok { call.visit?.outcome = status == .notLeader ? "NOT_LEADER" : "DEADLINE_EXCEEDED" }
    }

    func response(_ status: Wire.ChangeStatus, _ message: String = "", to call: Call) -> Wire.ChangeResponse {
        noteOutcome(status, of: call)
        let placed = PlacedConfiguration(index: engine.node.replica.configurationIndex, configuration: configuration.forClients)
        return Wire.ChangeResponse(
            status: status, leaderHint: leader.flatMap { configuration[$0]?.clientAddress } ?? "", configuration: placed, message: message)
    }
}
