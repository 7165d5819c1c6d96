@_spi(Sabotage) public import Base
public import Consensus

/// Chooses the peer from which a member with etcd's files gets the converted store.
///
/// The member may have taken part in the converted cluster before an operator put etcd's files back. It must therefore vote as if it
/// still had every entry that it may have acknowledged. A leader has them all (dissertation 3.6.3), and so has the most advanced of
/// all other voters.
public struct DownloadChoice: Sendable {
    public typealias Offer = (member: MemberID, holdings: Holdings)

    private let member: MemberID
    @_spi(Sabotage) public var sabotage: Sabotage?

    public init(member: MemberID) { self.member = member }

    /// `unconverted`: peers that have only etcd's files. Nil until enough voters have answered.
    public func decide(_ offers: [Offer], unconverted: [MemberID]) -> (source: Offer, state: HardState)? {
        let offers = offers.filter { $0.holdings.activity != .repairing }
        guard let best = offers.max(by: { $0.holdings.end < $1.holdings.end }) else { return nil }
        let term = offers.reduce(best.holdings.end.term) { max($0, $1.holdings.term) }
        let voters = best.holdings.configuration.configuration.voters
        let hasLeader = offers.contains { $0.holdings.activity == .leading && $0.holdings.term == term }
        let hasHeardAll = voters.allSatisfy(([member] + unconverted + offers.map(\.member)).contains)
        guard hasLeader || hasHeardAll || sabotage == .downloadFromLaggard else { return nil }
        // It may also have voted in the current term.
        return (best, HardState(term: term, votedFor: member, lostThrough: best.holdings.end))
    }
}
