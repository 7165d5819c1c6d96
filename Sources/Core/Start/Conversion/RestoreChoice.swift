@_spi(Sabotage) public import Base
public import Consensus

/// Forms a cluster of the members that were restored from one snapshot.
///
/// `etcdutl` derives ids from the flags, so a restored member usually has those of the cluster that it is to replace, whose leader would
/// overwrite it. One member of a restored majority therefore draws a new cluster id, and the others adopt it. Each member converts once,
/// so at most one such cluster has a quorum.
public struct RestoreChoice: Sendable {
    public enum Decision: Sendable, Equatable {
        case wait
        case found
        case join(ClusterID)
    }

    /// How long a majority waits for silent members, one of which may have founded the cluster before a restart.
    private static let grace = Interval.seconds(2)

    private let member: MemberID
    private let voters: [MemberID]
    private let digest: UInt64
    private var majoritySince = Instant.never
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init(member: MemberID, voters: [MemberID], digest: UInt64) {
        self.member = member
        self.voters = voters
        self.digest = digest
    }

    /// `hellos`: the greetings that have just arrived, and then the latest answers. Of two members that decide at the
    /// same time, one then knows of the other.
    public mutating func decide(_ hellos: [Hello], now: Instant) -> Decision {
        let others = voters.filter { $0 != member }
        let peers = others.compactMap { id in hellos.last { $0.from == id } }
        let alike = peers.compactMap { peer in peer.features.restore.flatMap { $0.digest == digest ? (peer.from, $0.cluster) : nil } }
        let earlier = hellos.filter(hasTakenPart(with:)).compactMap { $0.features.restore?.cluster }
        let open = alike.map(\.1).filter { $0 != 0 && (!earlier.contains($0) || sabotage == .restoredMemberRejoins) }
        if let largest = open.max(by: { a, b in open.count { $0 == a } < open.count { $0 == b } }) { return .join(largest) }
        let waiting = alike.filter { $0.1 == 0 }.map(\.0)
        let isFounder = 2 * (waiting.count + 1) > voters.count && waiting.allSatisfy { member < $0 }
        majoritySince = isFounder ? min(majoritySince, now) : .never
        return isFounder && (peers.count == others.count || now >= majoritySince + Self.grace) ? .found : .wait
    }

    /// Whether this member belonged to the peer's cluster before it was restored. A leader lists a member's client URLs once it has started.
    public func hasTakenPart(with peer: Hello) -> Bool {
        peer.cluster != 0 && peer.configuration?.configuration[member]?.clientURLs.isEmpty != true
    }
}
