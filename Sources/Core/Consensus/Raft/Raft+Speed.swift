@_spi(Sabotage) public import Base

/// A leader compares the members' speeds, names the slow ones, and hands over if it is one of them
/// (docs/internals/decisions/consensus.md).
extension Raft {
    var speed: Speed { Speed(sync: durability.syncTime(at: now), delay: processorDelay, hasYielded: now < yieldedUntil) }

    /// Empty unless this member leads.
    public var slowMembers: [(member: MemberID, slowness: Slowness)] {
        ([(id, leading.suspicion)] + peers.map { ($0.id, $0.suspicion) }).compactMap { member, suspicion in
            suspicion.flatMap { $0.isConfirmed ? (member, $0.slowness) : nil }
        }
    }

    /// With each heartbeat.
    mutating func reviewSpeeds(into effects: inout Effects) {
        guard now >= leading.speedReviewAt else { return }
        leading.speedReviewAt = now + parameters.speedReviewInterval
        let all = peers.indices.compactMap { recentSpeed(of: $0) } + [speed]
        leading.suspicion = review(speed, of: id, among: all, after: leading.suspicion, into: &effects)
        for place in peers.indices {
            let (member, before) = (peers[place].id, peers[place].suspicion)
            peers[place].suspicion = recentSpeed(of: place).flatMap { review($0, of: member, among: all, after: before, into: &effects) }
        }
    }

    func recentSpeed(of place: Int) -> Speed? {
        now - peers[place].speedHeardAt <= parameters.electionTimeout.upperBound ? peers[place].speed : nil
    }

    private func review(_ speed: Speed, of member: MemberID, among all: [Speed], after before: Suspicion?, into effects: inout Effects)
        -> Suspicion?
    {
        let causes = all.compactMap(speed.cause)
        guard let cause = causes.contains(.processor) ? .processor : causes.first else {
            if before?.isConfirmed == true { effects.note(.quickAgain(member)) }
            return nil
        }
        let slowness = Slowness(cause, time: speed[cause])
        // In an idle cluster, the same old measurement is no new evidence.
        let isNew = slowness != before?.slowness || now - leading.committedAt <= parameters.speedReviewInterval
        let suspicion = Suspicion(slowness: slowness, reviews: (before?.reviews ?? 0) + (isNew ? 1 : 0))
        if suspicion.isConfirmed, before?.isConfirmed != true { effects.note(.slow(member, slowness)) }
        return suspicion
    }

    /// This leader has long been much slower than a quorum of other voters. The count restarts with each leader, which gives a
    /// minimum tenure.
    var isTooSlowToLead: Bool {
        guard let suspicion = leading.suspicion, sabotage != .slowLeaderStays,
            suspicion.reviews >= Suspicion.reviewsToYield || suspicion.isConfirmed && unsyncedBytes >= parameters.maxInflightBytes
        else { return false }
        return peers.indices.count { electorate.includes(peers[$0].id) && isMuchQuicker($0) } >= electorate.quorum
    }

    func isMuchQuicker(_ place: Int) -> Bool { recentSpeed(of: place).flatMap(speed.cause) != nil }

    /// Whether leadership should go to this peer only for want of a better one.
    func isSlow(_ peer: Progress) -> Bool {
        peer.suspicion != nil || peer.speed.map { $0.hasYielded || $0.cause(ofTrailing: speed) != nil } ?? false
    }
}
