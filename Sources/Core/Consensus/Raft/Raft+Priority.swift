@_spi(Sabotage) import Base

/// Of the healthy voters, the one with the highest priority leads. Any voter can win an election, and then hands over (3.10).
/// See docs/internals/decisions/consensus.md.
extension Raft {
    /// With each heartbeat, while some voter has a priority.
    mutating func reviewPriorities(into effects: inout Effects) {
        for place in peers.indices { reviewSteadiness(place) }
        guard mayHandOver, now >= leading.chosenUntil else { return }
        let own = configuration[id]?.priority ?? 0
        let preferred = peers.indices.filter { place in
            let priority = effectivePriority(place)
            let outranks = priority > own || priority == own && own > 0 && sabotage == .equalPriorityLeads
            return outranks && !peers[place].cannotCall && hasServedProbation(place)
        }
        guard let best = preferred.max(by: { peers[$0].priority < peers[$1].priority }) else { return }
        peers[best].steadySince = nil
        probations.extend(of: peers[best].id, at: now, parameters)
        startOwnTransfer(to: peers[best].id, into: &effects)
    }

    /// Health outranks priority, so the priority of an unhealthy voter counts as 0.
    func effectivePriority(_ place: Int) -> UInt8 { canTakeOver(place) && !isSlow(peers[place]) ? peers[place].priority : 0 }

    /// A peer is steady while it answers, and gets each entry within an election timeout of its commit.
    private mutating func reviewSteadiness(_ place: Int) {
        if peers[place].match >= peers[place].owed.index { peers[place].owed = (commitIndex, now) }
        let oldest = min(peers[place].lastContact, peers[place].owed.since)
        let keepsUp = peers[place].hasAnswered && peers[place].mode == .replicate && now - oldest <= parameters.electionTimeout.lowerBound
        peers[place].steadySince = keepsUp ? peers[place].steadySince ?? now : nil
    }

    private func hasServedProbation(_ place: Int) -> Bool {
        guard let since = peers[place].steadySince else { return false }
        return now - since >= probations.length(of: peers[place].id, at: now, parameters)
    }

    /// On a long link, two members' pre-votes cross, and both would campaign and split the vote. So the one with the lower priority gives
    /// up this round. It tries again after an election timeout, in case the other cannot win.
    mutating func withdraw(for candidate: MemberID) {
        guard configuration[candidate]?.priority ?? 0 > configuration[id]?.priority ?? 0 else { return }
        role = .follower
        electionDeadline = max(electionDeadline, now + parameters.electionTimeout.lowerBound)
    }

    /// This member begins to follow `leader`.
    mutating func noteTenure(of leader: MemberID) {
        guard let priority = configuration[leader]?.priority, priority > 0 else { return }
        // Equal voters stand in for each other, so the failure of one must not delay the return of the other.
        probations.end { [configuration] in $0 != leader && configuration[$0]?.priority ?? 0 <= priority }
        probations.extend(of: leader, at: now, parameters)
    }

    /// New priorities are the operator's latest word, and take effect without delay.
    mutating func notePriorities(changingTo next: Configuration) {
        let before = configuration.members.filter { $0.priority > 0 }
        let after = next.members.filter { $0.priority > 0 }
        guard !before.elementsEqual(after, by: { $0.name == $1.name && $0.priority == $1.priority }) else { return }
        probations = Probations()
        leading.chosenUntil = .zero
        for place in peers.indices { peers[place].steadySince = nil }
    }
}
