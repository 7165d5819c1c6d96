import TLS
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

// The Cluster service (proto/swiftwater/v1/cluster.proto): of the member that is asked, whether or not there is a
// leader; except for changes of the cluster, which are the leader's.
extension Member {
    func registerClusterService() {
        server.register(reading: Wire.Path.clusterStatus) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodeStatusRequest(message)
            call.reply(codec.encode(status()))
        }
        server.register(reading: Wire.Path.clusterRequestLog) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeRequestLog(message)
            LogStream(call: call, member: self, request: request).begin()
        }
        server.register(reading: Wire.Path.clusterTransferLeadership) { [unowned self] call, message throws(Wire.DecodeFailure) in
            transferLeadership(call, try codec.decodeChange(message))
        }
        server.register(reading: Wire.Path.clusterOpenSession) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodeOpenSessionRequest(message)
            ask(
                .openSession(SessionLimits(at: node.replica.featureLevel)), by: call, for: .session(call))
        }
        server.register(reading: Wire.Path.clusterBackup) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodeBackupRequest(message)
            beginBackup(call)
        }
        server.register(reading: Wire.Path.clusterFinalizeUpgrade) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodeFinalizeUpgradeRequest(message)
            let waiter = PendingCalls.Waiter.then { result in
                if case .failure(let failure) = result.applied() { call.fail(failure) } else { call.reply(Bytes()) }
            }
            ask(.finalizeUpgrade, by: call, for: waiter)
        }
        registerMembershipCalls()
        registerHistoryCalls()
    }

    func status() -> Wire.Status {
        let view = node.replica.view
        let leader = view.leader.flatMap { view.configuration[$0] }
        var status = Wire.Status()
        status.role =
            switch view.role {
            case .follower: view.configuration[view.id]?.isVoter == true ? .follower : .learner
            case .preCandidate: .preCandidate
            case .candidate: .candidate
            case .leader: .leader
            }
        status.term = view.term
        status.leader = leader?.name ?? ""
        status.leaderAddress = leader?.address ?? ""
        status.firstLogIndex = view.lastIndex == 0 ? 0 : node.replica.firstIndex
        status.lastLogIndex = view.lastIndex
        status.commitIndex = view.commitIndex
        status.appliedIndex = node.replica.appliedIndex
        status.revision = node.replica.revision
        status.history = node.replica.historyStatus
        status.featureLevel = UInt64(node.replica.featureLevel.rawValue)
        status.supportedFeatureLevel = UInt64(node.replica.highestFeatureLevel.rawValue)
        (status.storeBytes, status.quotaBytes) = (UInt64(node.replica.space.usedBytes), UInt64(node.replica.space.quotaBytes))
        status.members = view.configuration.members
        status.version = softwareVersion
        status.uptimeMs = (loop.now - startedAt).nanoseconds / 1_000_000
        status.name = node.identity.name
        status.memberID = node.identity.member
        status.clusterID = node.identity.cluster
        status.address = node.address
        status.certificateSecondsLeft = options.credentials?.current.own?.secondsLeft
        status.isRemoved = node.replica.isRemoved
        if node.replica.hasLostEntries {
            status.lostEntries.append(Wire.LostEntries(name: status.name, through: node.replica.lostThrough, isRestored: false))
        }
        for peer in view.peers {
            guard let through = peer.lostThrough else { continue }
            status.lostEntries.append(
                Wire.LostEntries(name: name(of: peer.id), through: through, isRestored: peer.hasRegained))
        }
        status.objections = node.objections.map(Wire.Objection.init)
        return status
    }

    func reply(toOpenSession call: ServerCall, _ result: Answer.Result) {
        switch result.session {
        case .success(let id): call.reply(codec.encodeOpenSessionResponse(sessionID: id))
        case .failure(let failure): call.fail(failure)
        }
    }

    private func transferLeadership(_ call: ServerCall, _ request: Wire.ChangeRequest) {
        let view = node.replica.view
        guard view.role == .leader else {
            return reply(to: call, .notLeader)
        }
        var target: MemberID?
        if !request.name.isEmpty {
            guard let member = view.configuration[name: request.name] else {
                return call.fail(
                    Failure(.invalidArgument, "'\(request.name)' is no member of this cluster"))
            }
            guard request.address.isEmpty || request.address == member.address else {
                return call.fail(
                    Failure(
                        .invalidArgument, "'\(member.name)' is at \(member.address), not at \(request.address)"))
            }
            guard member.id != view.id else { return reply(to: call, .ok) }
            target = member.id
            call.visit?.note("hand leadership to \(member.name)")
        }
        ask(.transferLeadership(to: target), by: call, for: .transfer(call))
    }

    func reply(toTransfer call: ServerCall, _ result: Answer.Result) {
        switch result.transfer {
        case .success: reply(to: call, .ok)
        case .failure(let failure) where failure.code == .deadlineExceeded:
            reply(to: call, .timeout, failure.message)
        case .failure(let failure): call.fail(failure)
        }
    }
}
