@_spi(Sabotage) public import Base
import Consensus
import LogFormat
import Replica

/// A link to a peer that is suspected of losing large messages, or was lately probed.
struct LinkProbe {
    let peer: MemberID
    var isWanted = true
    /// When the next probe leaves if one is wanted, and when the link is forgotten otherwise. `.never` while a probe is under way.
    var dueAt = Instant.zero
    var isLossy = false
}

// A network with a wrong MTU carries heartbeats, but a connection stalls at its first full-size packet and times out. So a lost connection
// is followed by a probe. The probe has its own connection, where it does not queue behind the writes on a thin or busy link.
extension Node {
    /// This member's links that carry small messages but no large ones.
    public var lossyLinks: [(from: MemberID, to: MemberID)] { probes.filter(\.isLossy).map { (identity.member, $0.peer) } }

    var leaderBehindLossyLink: MemberID? {
        guard let leader = replica.leader, limits.sabotage != .lossyLinkIgnored else { return nil }
        return probes.contains { $0.peer == leader && $0.isLossy } ? leader : nil
    }

    mutating func suspectLink(to id: MemberID) {
        guard let place = probes.firstIndex(where: { $0.peer == id }) else { return probes.append(LinkProbe(peer: id)) }
        probes[place].isWanted = true
    }

    mutating func probeLinks(into effects: inout NodeEffects) {
        // A follower without writes of its own would never notice, and a handover needs a quorum of complaints.
        if replica.isAskedToProbe, let leader = replica.leader { suspectLink(to: leader) }
        for place in probes.indices.reversed() where probes[place].dueAt <= now {
            guard probes[place].isWanted, let peer = peer(probes[place].peer) else {
                probes.remove(at: place)
                continue
            }
            probes[place].isWanted = false
            probes[place].dueAt = .never
            // On a return path, the probe would stall the peer's connection too.
            effects.orders.append(.probe(peer.id, address: usesReturnPath(to: peer) ? peer.address : route(to: peer.address)))
        }
    }

    mutating func probed(_ id: MemberID, isStalled: Bool, into effects: inout NodeEffects) {
        guard let place = probes.firstIndex(where: { $0.peer == id }) else { return }
        // The kernel of a frozen process also accepts connections, but that process answers no small messages either.
        let isHeard = replica.leader == id && replica.leaderHeard(before: now).map { $0 < replica.electionTimeout.lowerBound } == true
        let isLossy = isStalled && (reaches(id) || isHeard)
        if isLossy != probes[place].isLossy { effects.notes.append(.linkChanged(id, isLossy: isLossy)) }
        probes[place].isLossy = isLossy
        probes[place].dueAt = now + limits.probePause
        if isLossy { probes[place].isWanted = true }
    }
}
