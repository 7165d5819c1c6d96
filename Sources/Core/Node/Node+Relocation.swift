import Base
import Consensus
import LogFormat
import Replica

/// Where peers may be, apart from the addresses in the configuration.
struct Relocation {
    /// A connection that goes to `address` while the configuration says `configured`.
    struct Detour {
        let peer: MemberID
        let configured: String
        let address: String
    }

    /// From the operator.
    var hints: [NamedAddress] = []
    /// With `--bootstrap auto`: these come before the recorded addresses, at which the original of a copied cluster may run.
    var listed: [Founder] = []
    /// From the peers' own greetings; at most one for each.
    var announced: [(peer: MemberID, address: String)] = []
    var detours: [Detour] = []
    var searchAt = Instant.never
}

// An address changes by a log entry, which needs a quorum. When a majority has moved, the members must first find each other without it.
// Raft knows members by id, so any address is safe at which the right member of the right cluster answers.
extension Node {
    /// Names addresses to try for peers that do not answer at their configured ones.
    public mutating func look(forPeersAt hints: [NamedAddress]) {
        relocation.hints = hints.filter { hint in
            replica.configuration[name: hint.name].map { $0.address != hint.address.description } ?? false
        }
        relocation.searchAt = now + limits.searchPause
    }

    /// Where to call the member whose configured address this is.
    public func route(to configured: String) -> String { relocation.detours.first { $0.configured == configured }?.address ?? configured }

    /// Where the flags have a member that is recorded at another address.
    func newListing(of member: Configuration.Member) -> Founder? {
        relocation.listed.first { $0.name == member.name && !$0.sharesAddress(with: member) }
    }

    mutating func firstRoute(to member: Configuration.Member) -> String {
        relocation.detours.removeAll { $0.peer == member.id }
        guard let listed = newListing(of: member) else { return member.endpoint }
        let address = member.endpoint(at: listed.endpoint)
        relocation.detours.append(.init(peer: member.id, configured: member.endpoint, address: address))
        searchSoon()
        return address
    }

    /// Records the listed address of a member that answers there.
    func move(confirmedBy hello: Hello) -> MemberChange? {
        guard let member = replica.configuration[hello.from], let listed = newListing(of: member), listed.sharesAddress(with: hello),
            member.id == identity.member || route(to: member.endpoint).endpointAddress == listed.address
        else { return nil }
        let hasURLs = !hello.peerURLs.isEmpty && replica.featureLevel >= .reservations
        let change: MemberChange = hasURLs ? .listed(.move(member.listedID, peerURLs: hello.peerURLs)) : .add(hello.sender)
        return (try? replica.configuration.after(change)) == nil ? nil : change
    }

    mutating func noteAddress(in hello: Hello) {
        guard hello.cluster == identity.cluster, let peer = peer(hello.from), peer.name == hello.name else { return }
        relocation.announced.removeAll { $0.peer == peer.id }
        guard hello.address != peer.address.endpointAddress, HostPort(hello.address) != nil else { return }
        relocation.announced.append((peer.id, hello.endpoint(at: hello.address)))
        searchSoon()
    }

    mutating func searchSoon() { relocation.searchAt = min(relocation.searchAt, now + limits.searchPause) }

    /// An operator may change a member's peer URLs before moving it. The old connection serves until then: the change may need its vote.
    mutating func keepsConnection(to peer: Peer, as member: Configuration.Member) -> Bool {
        if member.endpoint != peer.address {
            guard peer.isGreeted, !member.peerURLs.isEmpty else { return false }
            let current = route(to: peer.address)
            relocation.detours.removeAll { $0.peer == peer.id }
            if current != member.endpoint { relocation.detours.append(.init(peer: peer.id, configured: member.endpoint, address: current)) }
            searchSoon()
        }
        update(peer.id) { ($0.name, $0.address) = (member.name, member.endpoint) }
        return true
    }

    mutating func searchForPeers(into effects: inout NodeEffects) {
        guard relocation.searchAt != .never else { return }
        if !relocation.detours.isEmpty {
            relocation.detours.removeAll { [peers] detour in !peers.contains { $0.id == detour.peer && $0.address == detour.configured } }
        }
        guard now >= relocation.searchAt else { return }
        relocation.announced.removeAll { [peers] told in
            !peers.contains { $0.id == told.peer && $0.address.endpointAddress != told.address.endpointAddress }
        }
        relocation.searchAt = peers.allSatisfy { otherAddresses(of: $0).isEmpty } ? .never : now + limits.searchPause
        for peer in peers where !peer.isGreeted || usesReturnPath(to: peer) {
            for address in otherAddresses(of: peer) {
                let call = introductions.add(.movedPeer(peer.id, address: address))
                effects.orders.append(.introduce(call, name: peer.name, address: address, hello(to: peer.id)))
            }
        }
    }

    private func otherAddresses(of peer: Peer) -> [String] {
        let member = replica.configuration[peer.id]
        let hinted = member.flatMap { newListing(of: $0) }?.endpoint ?? relocation.hints.first { $0.name == peer.name }?.address.description
        let announced = relocation.announced.first { $0.peer == peer.id }?.address
        let further = member?.peerURLs.dropFirst() ?? []
        let known: [String?] = [peer.address, announced, hinted == announced ? nil : hinted]
        return (known.compactMap(\.self) + further).map { member?.endpoint(at: $0) ?? $0 }.filter { $0 != route(to: peer.address) }
    }

    mutating func found(_ hello: Hello, at address: String, seeking id: MemberID, _ turn: inout Turn, into effects: inout NodeEffects) {
        guard hello.from == id, hello.cluster == identity.cluster, let peer = peer(id), otherAddresses(of: peer).contains(address)
        else { return }
        // The original of a copied cluster has the same ids.
        let isListed = relocation.listed.contains { $0.address == address.endpointAddress }
        guard !isAutomatic || isListed || !advertisement.contradicts(hello) else { return }
        // Closing a return path would leave the outcome of the writes on it unknown.
        guard !peer.isGreeted || usesReturnPath(to: peer) && !owesAnswers(id) else { return }
        reconnect(to: peer, at: address, &turn, into: &effects)
        postponeReturnPath(to: id)
        effects.notes.append(.found(id, address: address))
    }

    mutating func reconnect(to peer: Peer, at address: String, _ turn: inout Turn, into effects: inout NodeEffects) {
        let id = peer.id
        relocation.detours.removeAll { $0.peer == id }
        if address != peer.address { relocation.detours.append(.init(peer: id, configured: peer.address, address: address)) }
        disconnected(id, &turn, into: &effects)
        effects.orders.append(.disconnect(id))
        effects.orders.append(.connect(id, address: address))
    }
}
