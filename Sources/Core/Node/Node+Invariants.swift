import Base
import Consensus
import LogFormat
import Replica

extension Node {
    /// The first invariant of this node, its replica or its watches that does not hold. Valid after a step that left no failure.
    package var brokenInvariant: String? {
        var invariants = Invariants()
        invariants.expect(zip(peers, peers.dropFirst()).allSatisfy { $0.id < $1.id }, otherwise: "a peer is out of order, or listed twice")
        invariants.expect(peers.allSatisfy { $0.id != identity.member }, otherwise: "the member is its own peer")
        invariants.expect(peers.allSatisfy { $0.isConnected || !$0.isGreeted }, otherwise: "a peer is greeted, but not connected")
        let hasAllPeers = replica.configuration.members.allSatisfy { member in
            member.id == identity.member || peers.contains { $0.id == member.id }
        }
        invariants.expect(hasAllPeers, otherwise: "a member of the configuration is no peer")

        let awaited = batches.reduce(0) { $0 + $1.waiting }
        invariants.expect(awaited == forwarded.count, otherwise: "the followers' calls wait for other writes than those under way")
        invariants.expect(batches.reduce(true) { $0 && $1.waiting > 0 }, otherwise: "a follower's call is complete, but unanswered")
        let reachesAll = forwards.reduce(true) { result, call in result && peers.contains { $0.id == call.to } }
        invariants.expect(reachesAll, otherwise: "writes wait for the answer of a member that is no peer")
        invariants.expect(deadline <= replica.deadline || replica.deadline <= now, otherwise: "the replica's deadline is passed over")

        replica.check(&invariants)
        return invariants.broken
    }
}
