import Base
import Consensus
import Node
import Replica

/// A call that another member made, and where its answer goes.
struct Asked {
    var connection: Int
    var epoch: UInt32
    /// The other member's number of it.
    var call: CallID
}

// What a server does over gRPC for its node, over a network that breaks.
extension World {
    func obey(_ order: Order, of member: SimulatedMember) {
        switch order {
        case .connect(let id, _):
            member.peers.insert(number(id))
            queue.add(.reconnect, at: now + 500_000 + worldRandom.next(below: 2_000_000), number: way(member, id))
        case .disconnect(let id):
            member.peers.remove(number(id))
            breakConnection(way(member, id))
        case .greet(let id, let hello): post(.hello(hello), on: way(member, id), isForth: true)
        case .forward(let call, let id, let writes):
            let way = way(member, id)
            guard connections[way].isUp else {
                return hear(.forwarded(call, .failure(CallFailure("not connected", isUndone: true))), member)
            }
            connections[way].forwards.append(call)
            post(.forward(call, writes), on: way, isForth: true)
        case .cancel(let call):
            for other in member.peers.members { connections[connection(of: member.number, to: other)].forwards.removeAll { $0 == call } }
        case .answer(let call, _, let results):
            guard let asked = member.asked.take(call) else { return }
            answer(asked, .forwarded(asked.call, results))
        case .sendPiece(let chunk, let id, _): send(chunk, from: member, on: way(member, id))
        case .endTransfer(let number):
            for other in 1...capacity { connections[connection(of: member.number, to: other)].transfers.removeAll { $0 == number } }
        case .introduce(let number, _, let address, _): call(address, .introduction(number), from: member)
        case .survey(let id, _, let configuration): fetch(.holdings(configuration), call: nil, from: member, to: id)
        case .enrol(let address, let request): call(address, .enrolment(request), from: member)
        }
    }

    private func number(_ id: MemberID) -> Int { Int(id.rawValue) }
    private func way(_ member: SimulatedMember, _ id: MemberID) -> Int { connection(of: member.number, to: number(id)) }

    func hear(_ heard: Heard, _ member: SimulatedMember) {
        member.input.heard.append(heard)
        wake(member)
    }

    private func answer(_ asked: Asked, _ letter: Letter) {
        if connections[asked.connection].epoch == asked.epoch { post(letter, on: asked.connection, isForth: false) }
    }

    // MARK: Snapshots

    private func send(_ chunk: SnapshotChunk, from member: SimulatedMember, on way: Int) {
        guard connections[way].isUp else {
            return hear(.pieceAnswered(chunk.call, .failure(CallFailure("not connected", isUndone: true))), member)
        }
        if !connections[way].transfers.contains(chunk.call) { connections[way].transfers.append(chunk.call) }
        post(.piece(chunk), on: way, isForth: true)
    }

    func give(_ reply: SnapshotReply, of member: SimulatedMember) {
        guard let asked = member.asked.take(reply.call) else { return }
        answer(asked, .pieceAnswer(SnapshotReply(call: asked.call, result: reply.result)))
    }
}
