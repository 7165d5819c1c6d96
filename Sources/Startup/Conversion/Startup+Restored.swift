import Base
import Consensus
import EtcdFiles
import EventLoop
import GRPC
import Logging
import MemberFiles
import Node
import Server
import Wire

// A start on the output of `etcdutl snapshot restore`: `RestoreChoice` decides, and this carries its calls.
extension Startup {
    /// The member goes on answering `Hello` afterwards, so that its peers find the new cluster while it loads the store.
    func convertRestored(
        _ converter: StoreConverter, _ plain: Hello, into directory: DataDirectory, on server: GRPCServer
    ) async throws(StartFailure) {
        let (own, membership) = (converter.copy, converter.source.membership)
        var claim = try await converter.restoreClaim()
        var choice = RestoreChoice(member: own.member, voters: own.awaited, digest: claim.digest)
        var (hello, heard) = (plain, [MemberID: Hello]())
        hello.features = plain.features + [claim.feature]
        server.register(reading: Wire.Path.raftHello) { call, span throws(Wire.DecodeFailure) in
            let peer = try Wire.Codec().decodeHello(span)
            if own.awaited.contains(peer.from) { heard[peer.from] = peer }
            call.reply(Wire.Codec().encode(hello))
        }
        let peers = membership.members.filter { $0.id != own.member }
        try await retry { () async throws(StartFailure) in
            progress.wait(for: "the other members to be restored")
            heard = [:]
            let answers = try await greet(peers.flatMap(\.peerURLs), with: hello)
            switch choice.decide(heard.values + answers.compactMap(\.hello), now: loop.now) {
            case .found: claim.cluster = .drawn()
            case .join(let cluster): claim.cluster = cluster
            case .wait:
                let states = peers.map { describe($0, answers) { Self.state(of: $0, beside: claim, choice) } }
                return """
                    this member was restored to revision \(claim.revision), and waits until a majority is restored from the same snapshot: \
                    \(states.joined(separator: ", ")). To keep their data instead, remove this member, and add it with an empty directory
                    """
            }
            hello.features = plain.features + [claim.feature]
            return nil
        }
        let configuration = try Configuration(membership, convertedBy: own.member, holders: own.awaited)
        try await converter.convert(as: .restored(claim), configuration, cluster: claim.cluster, into: directory)
    }

    private static func state(of peer: Hello, beside own: RestoreClaim, _ choice: RestoreChoice) -> String {
        guard let theirs = RestoreClaim(peer), !choice.hasTakenPart(with: peer) else { return "not restored" }
        return theirs.digest == own.digest ? "restored" : "restored to revision \(theirs.revision), with another snapshot or other flags"
    }
}

extension ClusterID {
    static func drawn() -> ClusterID { ClusterID(UInt64.random(in: 1 ... .max)) }
}
