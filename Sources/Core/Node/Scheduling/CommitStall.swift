import Base
import Consensus
import Replica

/// Notices that writes wait for a leader that commits nothing, while this member could still answer reads.
struct CommitStall {
    private static let patience = Interval.seconds(1)

    private var stuck: (at: Index, since: Instant)?
    private(set) var isUnderWay = false

    /// Returns true when a stall begins.
    mutating func review(_ replica: borrowing Replica, now: Instant) -> Bool {
        let committed = replica.logEnds.committed
        let canRead = replica.leader != nil && replica.appliedIndex == committed && !replica.isFarBehind
        if !canRead || replica.inFlight.bytes == 0 {
            stuck = nil
        } else if stuck?.at != committed {
            stuck = (committed, now)
        }
        let wasUnderWay = isUnderWay
        isUnderWay = stuck.map { now - $0.since >= Self.patience } ?? false
        return isUnderWay && !wasUnderWay
    }
}
