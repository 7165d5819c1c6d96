@_spi(Sabotage) import Base

/// Followers whose disks lost entries that they had acknowledged: a sector that reads as zeros, a directory put back from an
/// older copy. Raft assumes that it does not happen (3.8). The leader can still notice it while the others have the entries,
/// count on the follower for no more than it has, and send it the rest again.
extension Raft {
    /// Whether a follower that refuses to go on behind `previous`, which it had acknowledged, has lost it. Terms and entries
    /// do not go back within a term, so that only an old answer or a loss looks like this: a new round tells which.
    mutating func hasLost(_ place: Int, _ previous: Index, round: UInt64, into effects: inout Effects) -> Bool {
        guard sabotage != .lossIgnored else { return false }
        guard let doubt = peers[place].doubt else {
            leading.round += 1
            peers[place].doubt = Progress.Doubt(round: leading.round, match: peers[place].match)
            peers[place].isProbing = false
            peers[place].owesHeartbeat = true
            return false
        }
        guard round >= doubt.round, previous <= doubt.match else { return false }
        let through = max(peers[place].match, peers[place].loss?.through ?? 0)
        peers[place].doubt = nil
        peers[place].loss = Progress.Loss(through: through, round: doubt.round)
        peers[place].match = 0
        peers[place].catchUp.update { $0.caughtUpAt = nil }
        effects.note(.lostEntries(peers[place].id, through: through))
        return true
    }

    /// Whether this member knows that its log ends before what it acknowledged. It does not campaign then, and it votes as if it still
    /// had those entries.
    public var hasLostEntries: Bool { LogPosition(index: log.lastIndex, term: log.lastTerm) < hardState.lostThrough }
    public var lostThrough: Index { hardState.lostThrough.index }

    /// The news goes to the disk with term and vote: after a restart the short log would look whole.
    mutating func learnLoss(through last: LogPosition, into effects: inout Effects) {
        let (told, knew) = (LogPosition(index: last.index, term: last.term == 0 ? term : min(last.term, term)), hasLostEntries)
        guard told > hardState.lostThrough else { return }
        hardState.lostThrough = told
        hardStateChanged = true
        if hasLostEntries, !knew { effects.note(.toldOfLoss(through: told.index)) }
    }

    /// In place of a campaign: the leader is gone, and only another member that has the lost entries can follow it.
    mutating func awaitHolder(into effects: inout Effects) {
        becomeFollower(term: term, leader: nil, into: &effects)
        resetElectionTimer()
        effects.note(.awaitsHolder(through: lostThrough))
    }

    /// The loss that a new term inherits: none once the entries are durable again.
    var unmendedLoss: LogPosition {
        let durable = LogPosition(index: durability.durableIndex, term: log.term(at: durability.durableIndex) ?? 0)
        return durable < hardState.lostThrough ? hardState.lostThrough : .start
    }

    /// Whether what a follower acknowledges is what it has now. Settles doubts, and ends the loss when nothing is missing.
    mutating func counts(_ place: Int, through match: Index, round: UInt64, into effects: inout Effects) -> Bool {
        if let doubt = peers[place].doubt, round >= doubt.round, match >= doubt.match { peers[place].doubt = nil }
        guard let loss = peers[place].loss, !loss.isMended else { return true }
        guard round >= loss.round else { return false }
        if match >= loss.through {
            peers[place].loss.update { $0.isMended = true }
            effects.note(.regainedEntries(peers[place].id, through: loss.through))
        }
        return true
    }
}
