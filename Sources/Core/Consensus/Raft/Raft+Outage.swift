@_spi(Sabotage) public import Base

/// Evidence that writes fail although there is a leader. Only the verdict on health uses it (docs/internals/decisions/clients.md).
extension Raft {
    /// Time without a leader counts too, so that a series of leaders that commit nothing is one outage.
    mutating func noteWaitingWrites(areHeldBack: Bool) {
        let isWaiting = leader == nil || knownCommit < log.lastIndex || areHeldBack
        awaitsCommitSince = isWaiting ? min(awaitsCommitSince, now) : .never
    }

    /// Whether the leader refuses writes for lack of disk space, or has committed none for `outagePatience`. A follower repeats what
    /// its leader last said.
    public func cannotCommit(at instant: Instant) -> Bool {
        guard role == .leader else { return leader != nil && following.leaderCannotCommit }
        if isDiskFull || hasFullQuorum || inheritsOutage { return true }
        return awaitsCommitSince < instant && instant - awaitsCommitSince >= parameters.outagePatience && sabotage != .stallUnnoticed
    }

    public var hasCommittedInTerm: Bool { log.term(at: commitIndex) == term }

    /// On a leader: the first entry that a member must store to help with the next commit.
    public var nextToCommit: Index { min(max(commitIndex.next, leading.termStart), log.lastIndex) }

    /// Whether a sync of that member takes `stallPatience` or more. Only a leader knows this of the others.
    public func hasStalledDisk(_ member: MemberID, at instant: Instant) -> Bool {
        let sync = member == id ? durability.syncTime(at: instant) : peer(member).flatMap { recentSpeed(of: $0)?.sync }
        return sync ?? .zero >= parameters.stallPatience
    }
}
