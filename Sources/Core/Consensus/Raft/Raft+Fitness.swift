@_spi(Sabotage) import Base

/// Who is fit to lead: a member whose disk has room, whose port is open, whose log is applied and that is not slow. These things decide
/// no election, which would make elections slower; a leader hands over to a voter that is better placed and up to date (3.10).
extension Raft {
    /// A leader has heard lately that some member's disk is full.
    public var hearsOfFullDisk: Bool {
        role == .leader && peers.contains { $0.isDiskFull && now - $0.lastContact <= parameters.electionTimeout.upperBound }
    }

    /// The voters that have lately told a leader that they are short of memory. Learners do not count, as for the quota.
    public var memoryShortages: [(wantsCompaction: Bool, backpressure: Backpressure?)] {
        guard role == .leader else { return [] }
        return peers.filter {
            ($0.isShortOfMemory || $0.backpressure != nil) && electorate.includes($0.id)
                && now - $0.lastContact <= parameters.electionTimeout.upperBound
        }.map { ($0.isShortOfMemory, $0.backpressure) }
    }

    /// A leader has heard lately that some member replays its log and lacks only time: it has the entries that the leader has applied.
    /// After `replayPatience` that member counts as slow, and holds up nobody.
    public var hearsOfReplay: Bool {
        role == .leader
            && peers.contains {
                guard let since = $0.replayingSince, now - since < parameters.replayPatience else { return false }
                return $0.match >= appliedIndex && now - $0.lastContact <= parameters.electionTimeout.upperBound
            }
    }

    /// On a leader: the least room on its own disk, or on that of a follower that it has heard lately.
    public var leastDiskRoom: Int {
        peers.indices.reduce(diskRoom ?? .max) { least, place in
            now - peers[place].lastContact <= parameters.electionTimeout.upperBound ? min(least, peers[place].diskRoom ?? .max) : least
        }
    }

    mutating func giveWayIfUnfit(into effects: inout Effects) {
        let yields = isTooSlowToLead
        guard yields || isDiskFull || isUnreachable || isReplaying, mayHandOver else { return }
        // A leader takes no writes while its disk is full. The others can commit them without it, if enough of them have room.
        let givesWay = isReplaying || (isDiskFull || isUnreachable) && othersHaveRoom && sabotage != .fullDiskLeads
        let candidates = peers.indices.filter { place in
            canTakeOver(place) && (givesWay || yields && !isSlow(peers[place]) && isMuchQuicker(place))
        }
        guard let best = candidates.max(by: { effectivePriority($0) < effectivePriority($1) }) else { return }
        // As a follower it would look healthy, and its priority would bring leadership back.
        if yields || isUnreachable { yieldedUntil = now + parameters.yieldPause }
        // Should it come to nothing, writers are not made to wait again soon.
        leading.priorityDeadline = now + leading.priorityPause
        let longest = Interval.seconds(300)
        leading.priorityPause = min(leading.priorityPause + leading.priorityPause, longest)
        startOwnTransfer(to: peers[best].id, into: &effects)
    }

    /// This leader has had its minimum tenure, and nothing is in progress that a transfer would interrupt.
    var mayHandOver: Bool {
        let isSettled = commitIndex >= leading.termStart && configurationIndex <= commitIndex
        return isSettled && leading.transfer == nil && now >= leading.priorityDeadline
    }

    /// Under steady writes, a distant voter never has every committed entry. A short lag is enough, because the transfer closes it.
    func canTakeOver(_ place: Int) -> Bool {
        guard electorate.includes(peers[place].id), hasRoom(place), !peers[place].isReplaying else { return false }
        let isCloseBehind = peers[place].priority > 0 && peers[place].steadySince != nil
        return peers[place].mode == .replicate && (peers[place].match >= commitIndex || isCloseBehind)
    }

    /// Whether so many followers have said that their disks are full that no command could be committed.
    public var hasFullQuorum: Bool {
        role == .leader && electorate.voters.count { voter in !(peer(voter).map { peers[$0].isDiskFull } ?? false) } < electorate.quorum
    }

    /// Followers with full disks refuse commands, and so never get the entries behind them: the leader's first entry, which reads wait
    /// for; a compaction, which would make room; a change of members. If the followers that lack these commands are a quorum, the
    /// leader steps down and lets them elect one of their own.
    ///
    /// A leader that still serves reads waits for `refusalPatience` first. It stays while a log write waits for room on its own disk
    /// or on those followers' disks: votes become durable only after that write, so nobody could be elected.
    mutating func yieldToFullDisks(into effects: inout Effects) {
        let isNew = commitIndex < leading.termStart
        let refused = isNew ? leading.termStart.previous : commitIndex.next
        let refusing = electorate.voters.count { voter in
            peer(voter).map { peers[$0].isDiskFull && peers[$0].match < refused && (isNew || peers[$0].lastLogIndex == peers[$0].match) }
                ?? false
        }
        guard refusing >= electorate.quorum, refused <= log.lastIndex else { return leading.refusal = nil }
        let since = leading.refusal.flatMap { $0.index == refused ? $0.since : nil } ?? now
        leading.refusal = (refused, since)
        let hasWaited = now >= since + parameters.refusalPatience && durability.durableIndex == log.lastIndex
        guard isNew ? now >= leading.priorityDeadline : hasWaited else { return }
        stepDown(.othersFull, into: &effects)
        electionDeadline = electionDeadline + parameters.electionTimeout.upperBound + parameters.electionTimeout.upperBound
    }

    /// A quorum hears this leader and cannot call it: it is behind a firewall, or on a network that drops large packets.
    private var isUnreachable: Bool {
        peers.indices.count { peers[$0].cannotCall && electorate.includes(peers[$0].id) } >= electorate.quorum
    }

    /// Whether other voters make a quorum that can write commands.
    private var othersHaveRoom: Bool {
        electorate.voters.count { voter in peer(voter).map { hasRoom($0) } ?? false } >= electorate.quorum
    }

    private func hasRoom(_ place: Int) -> Bool {
        !peers[place].isDiskFull && now - peers[place].lastContact <= parameters.electionTimeout.lowerBound
    }
}
