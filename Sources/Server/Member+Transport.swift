import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Node
import Replica
import Wire

// What the node has for other members, over gRPC.
extension Member {
    func send(_ message: Message) {
        guard let faults else { return deliver(message) }
        faults.send(message.kind, to: name(of: message.to)) { [unowned self] in deliver(message) }
    }

    private func deliver(_ message: Message) {
        switch message.body {
        case .appendEntries, .requestVote, .timeoutNow, .readIndex:
            if node.reaches(message.to) { connections[message.to]?.send(message, self) }
        case .appendEntriesReply:
            leaderStreams[message.to]?.send(codec.encode(message))
        case .requestVoteReply(let reply):
            let key = VoteCall(candidate: message.to, isPreVote: reply.preVote)
            voteCalls.removeValue(forKey: key)?.reply(codec.encode(message))
        case .readIndexReply(let reply):
            guard let waiting = readIndexCalls[message.to], waiting.requestID == reply.requestID else { return }
            readIndexCalls[message.to] = nil
            waiting.call.reply(codec.encode(message))
        }
    }

    func obey(_ order: Order) {
        switch order {
        case .connect(let id, let address): connections[id] = PeerConnection(to: id, at: address, of: self)
        case .disconnect(let id): connections.removeValue(forKey: id)?.close()
        case .greet(let id, let hello): greet(id, hello)
        case .forward(let call, let group, let id, let writes): forward(call, of: group, to: id, writes)
        case .cancel(let call): forwards.removeValue(forKey: call)?.handle?.cancel()
        case .answer(let call, let id, let results): answer(call, to: id, results)
        case .sendPiece(let chunk, let group, let id, let address): send(chunk, of: group, to: id, at: address)
        case .endTransfer(let number): transfers.removeValue(forKey: number)?.close()
        case .introduce(let call, let name, let address, let hello): introduce(call, named: name, at: address, hello)
        case .survey(let id, let address, let configuration): survey(id, at: address, configuration)
        case .enrol(let address, let request): enrol(at: address, request)
        }
    }

    // MARK: Hello

    private func greet(_ id: MemberID, _ hello: Hello) {
        guard let connection = connections[id], faults?.admits(.hello, to: name(of: id)) ?? true else {
            return input.heard.append(.greeted(id, .failure(CallFailure("no answer", isUndone: true))))
        }
        connection.greet(codec.encode(hello)) { [self] result in
            let answer = hears(id) ? result.hello : .failure(CallFailure("no answer", isUndone: false))
            input.heard.append(.greeted(id, answer))
        }
    }

    private func introduce(_ call: CallID, named name: String, at address: String, _ hello: Hello) {
        OneCall.make(on: loop, to: address, named: name, by: options, .hello, codec.encode(hello), timeout: PeerConnection.helloTimeout) {
            [self] result in
            input.heard.append(.introduced(call, result.hello))
        }
    }

    private func survey(_ id: MemberID, at address: String, _ configuration: PlacedConfiguration) {
        OneCall.fetch(.holdings(configuration), header(to: id), on: loop, at: address, named: node.peer(id)?.name, by: options) {
            [self] answer in
            if case .holdings(let holdings) = answer, hears(id) { input.heard.append(.surveyed(id, holdings)) }
        }
    }

    private func enrol(at address: String, _ request: Enrolment.Request) {
        let change = Wire.ChangeRequest(name: request.name, address: request.address, isLearner: request.isLearner)
        // The leader answers when the newcomer votes, which may take long. To ask again does no harm.
        OneCall.make(
            on: loop, to: address, by: options, MethodPath(Wire.Path.clusterAddServer), codec.encode(change), timeout: .seconds(60)
        ) { [self] result in
            var response = result.decoded { (span) throws(Wire.DecodeFailure) in try codec.decodeChangeResponse(span) }
            // The answer says "sign in", which a member cannot do.
            if result.status.code == .unauthenticated, options.credentials == nil {
                let advice = "the cluster has users, so an administrator must run: swiftwater add-server \(change.name) \(change.address)"
                response = .failure(CallFailure(advice, isUndone: true))
            }
            input.heard.append(.enrolled(response.map { Enrolment.Reply($0) }))
        }
    }

    // MARK: Writes on their way to the leader, and back

    private func forward(_ call: CallID, of group: Int, to id: MemberID, _ writes: [Forward]) {
        let request = codec.encode(writes, header(to: id, group: group), traceparents: tracer?.traceparents ?? [:])
        forwards[call] = OutgoingCall()
        guard let faults else { return post(request, call, to: id) }
        if !faults.send(.propose, to: name(of: id), { [unowned self] in post(request, call, to: id) }) { forwardIsLost(call) }
    }

    private func post(_ request: Bytes, _ call: CallID, to id: MemberID) {
        // It may have been given up while it waited.
        guard forwards[call] != nil, let connection = connections[id] else { return }
        let handle = connection.forward(request) { [unowned self] result in forwarded(call, to: id, result) }
        forwards[call]?.handle = handle
    }

    private func forwarded(_ call: CallID, to id: MemberID, _ result: UnaryResult) {
        guard hears(id) else { return forwardIsLost(call) }
        let answer = result.decoded { (span) throws(Wire.DecodeFailure) in try codec.decodeProposeResponse(span) }
        forwards[call] = nil
        input.heard.append(.forwarded(call, answer))
    }

    private func forwardIsLost(_ call: CallID) {
        afterSilence { [self] in
            forwards[call] = nil
            input.heard.append(.forwarded(call, .failure(CallFailure("the connection broke", isUndone: false))))
        }
    }

    private func answer(_ call: CallID, to id: MemberID, _ results: [ForwardResult]) {
        guard let call = proposeCalls.take(call), !call.isClosed else { return }
        // The header names nobody: the answer goes back the way the request came.
        let reply = { [unowned self] in call.reply(codec.encode(results, header(to: 0))) }
        // What was read lies in the store still: it is encoded when the follower has taken what came before.
        let replyWhenRoom = {
            if call.hasRoom { return reply() }
            call.countUnsent(results.reduce(0) { $0 + $1.size })
            call.whenRoom(reply)
        }
        if !send(.proposeResponse, to: id, replyWhenRoom) { answerInVain(call) }
    }

    // MARK: Snapshots

    private func send(_ chunk: SnapshotChunk, of group: Int, to id: MemberID, at address: String) {
        let transfer = transfers[chunk.call] ?? TransferConnection(chunk.call, to: id, at: address, of: self)
        transfers[chunk.call] = transfer
        var header = header(to: id, group: group)
        header.term = chunk.term
        let message = codec.encode(chunk, header)
        if !send(.installSnapshot, to: id, { [weak transfer] in transfer?.send(message) }) {
            afterSilence { [weak transfer] in transfer?.end("its connection broke") }
        }
    }
}

/// Writes that were passed on and not answered; without a handle while a fault holds them back.
struct OutgoingCall {
    var handle: CallHandle?
}

extension Enrolment.Reply {
    fileprivate init(_ response: Wire.ChangeResponse) {
        switch response.status {
        case .notLeader: self = .notLeader(response.leaderHint)
        case .timeout: self = .late(response.message)
        case .ok, .unspecified: self = .added
        }
    }
}
