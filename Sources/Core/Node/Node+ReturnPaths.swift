public import Base
import Consensus
import Replica

/// The way to a peer through a connection that the peer has made. In orders, it takes the place of an address.
public struct ReturnPath: Sendable, Equatable {
    public let peer: MemberID
    /// Where this member would dial. The peer's certificate must still be valid for it.
    public let endpoint: String

    /// No URL or host name contains a control character.
    private static let separator: Character = "\t"

    var address: String { "\(peer.rawValue)\(Self.separator)\(endpoint)" }

    init(to peer: Peer) { (self.peer, endpoint) = (peer.id, peer.address) }

    public init?(address: String) {
        let parts = address.split(separator: Self.separator, maxSplits: 1)
        guard parts.count == 2, let id = UInt64(parts[0]) else { return nil }
        (peer, endpoint) = (MemberID(id), String(parts[1]))
    }
}

/// The peers whose connections this member could use.
struct ReturnPaths {
    /// `since` is when it was offered, or when the peer last answered a direct call.
    var offers: [(peer: MemberID, since: Instant)] = []
    var reviewAt = Instant.never
}

// DNS, a firewall or a half-done change of settings may let only one of two members dial. A return path is then a detour like any other
// (`Node+Relocation`), and ends when the peer answers directly again. Calls that admit a member never take a detour.
extension Node {
    public func usesReturnPath(to peer: Peer) -> Bool { ReturnPath(address: route(to: peer.address)) != nil }

    mutating func noteReturnPath(from id: MemberID, isOpen: Bool, _ turn: inout Turn, into effects: inout NodeEffects) {
        returnPaths.offers.removeAll { $0.peer == id }
        if isOpen {
            returnPaths.offers.append((id, now))
            reviewReturnPathsSoon()
        } else if let peer = peer(id), usesReturnPath(to: peer) {
            reconnect(to: peer, at: peer.address, &turn, into: &effects)
        }
    }

    mutating func reviewReturnPathsSoon() {
        if !returnPaths.offers.isEmpty { returnPaths.reviewAt = min(returnPaths.reviewAt, now + limits.dialPatience) }
    }

    mutating func reviewReturnPaths(_ turn: inout Turn, into effects: inout NodeEffects) {
        returnPaths.reviewAt = .never
        for offer in returnPaths.offers {
            guard let peer = peer(offer.peer), !peer.isGreeted, !usesReturnPath(to: peer) else { continue }
            // If the right member answers and is refused, another path would not help.
            let due = (peer.hello?.from == peer.id ? now : max(offer.since, peer.silentSince)) + limits.dialPatience
            guard now >= due else {
                returnPaths.reviewAt = min(returnPaths.reviewAt, due)
                continue
            }
            reconnect(to: peer, at: ReturnPath(to: peer).address, &turn, into: &effects)
            effects.notes.append(.usesReturnPath(peer.id))
            searchSoon()
        }
    }

    /// Gives a direct connection time to come about.
    mutating func postponeReturnPath(to id: MemberID) {
        for place in returnPaths.offers.indices where returnPaths.offers[place].peer == id { returnPaths.offers[place].since = now }
        reviewReturnPathsSoon()
    }
}
