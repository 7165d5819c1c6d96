import Base
import Consensus
import EventLoop
import GRPC
@testable import Server
import Testing
import Wire

@OnLoop @Suite struct PeersTests {
    @Test("A vote goes back by the call that asked for it, and another cluster's request is refused", arguments: [true, false])
    func votes(isOwnCluster: Bool) async throws {
        let rig = try await Rig()
        let (server, codec) = (GRPCServer(loop: rig.store.loop), Wire.Codec())
        let peers = Peers(rig.store, on: server, faults: nil, tracer: nil, log: Rig.log)
        rig.onEffects = { peers.obey($0) }
        let channel = Channel(loop: rig.store.loop, host: "127.0.0.1", port: try server.listen(host: "127.0.0.1", port: 0))
        defer {
            channel.close()
            server.shutdown(grace: .zero)
        }
        let question = Message(
            cluster: isOwnCluster ? rig.store.cluster.id : 99, from: 2, to: 1, term: 9,
            body: .requestVote(.init(lastLogIndex: 0, lastLogTerm: 0, preVote: true)))
        var result: UnaryResult?
        channel.unary(.requestVote, message: codec.encode(question)) { result = $0 }
        try await rig.run { result != nil }
        guard isOwnCluster else { return #expect(result?.status.code == .failedPrecondition) }
        #expect(try result?.decoded(codec.decodeRequestVoteReply).get().body == .requestVoteReply(.init(voteGranted: false, preVote: true)))
    }
}
