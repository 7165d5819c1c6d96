import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

// Where the fault switch stands in this member's way. Without it each question costs one comparison with nil.
extension Peers {
    /// From now on the switch acts on this member.
    func obeyFaults() {
        guard let faults else { return }
        faults.isPeer = { [unowned self] name in
            name != engine.node.identity.name
                && (engine.node.replica.configuration[name: name] != nil || engine.node.peer(named: name) != nil)
        }
        faults.onSilence = { [unowned self] name in
            guard let peer = engine.node.peer(named: name) else { return }
            connections[peer.id]?.breakOff()
            for transfer in transfers.values where transfer.to == peer.id { transfer.end("its connection broke") }
        }
        faults.expireElectionTimer = { [unowned self] in
            guard engine.node.replica.role != .leader else { return .cannotCampaign("this member is the leader: it has no election timer") }
            guard engine.node.replica.configuration[engine.node.identity.member]?.isVoter == true else {
                return .cannotCampaign("this member is not a voter: it has no election timer")
            }
            engine.input.turn.electionTimerExpires = true
            return nil
        }
    }

    /// Whether what comes from this member is heard.
    func hears(_ id: MemberID) -> Bool { faults?.hears(name(of: id)) ?? true }

    /// Sends a message that goes by a way of its own, unless it is lost.
    func send(_ kind: Wire.MessageKind, to id: MemberID, _ deliver: @escaping () -> Void) -> Bool {
        guard let faults else {
            deliver()
            return true
        }
        return faults.send(kind, to: name(of: id), deliver)
    }
}

extension Peers {
    /// A question or its answer was lost: the call, which waits without a limit, ends when a keepalive would have found its
    /// connection dead. (One that was refused has ended already.)
    func answerInVain(_ call: ServerCall) {
        guard faults != nil else { return }
        afterSilence {
            call.fail(Status(.unavailable, "the response was dropped by an injected fault"))
        }
    }

    /// A message was lost on purpose: that is known when a keepalive would have found the connection dead.
    func afterSilence(_ work: @escaping () -> Void) { OneShot(loop).start(after: Faults.silence, work) }
}

extension Failure {
    fileprivate static func cannotCampaign(_ reason: String) -> Failure {
        Failure(.failedPrecondition, reason)
    }
}

extension Message {
    var kind: Wire.MessageKind {
        switch body {
        case .requestVote(let request): request.preVote ? .preVote : .requestVote
        case .requestVoteReply(let reply): reply.preVote ? .preVoteResponse : .requestVoteResponse
        case .appendEntries(let request): request.entries.isEmpty ? .heartbeat : .appendEntries
        case .appendEntriesReply: .appendEntriesResponse
        case .readIndex: .readIndex
        case .readIndexReply: .readIndexResponse
        case .timeoutNow: .timeoutNow
        }
    }
}
